/* changes.h - Dockerfile instructions that change how an image runs (`import --change`, `commit
 * --change`): CMD ENTRYPOINT ENV EXPOSE HEALTHCHECK LABEL ONBUILD STOPSIGNAL USER VOLUME WORKDIR.
 */
#ifndef AGENT_IMAGE_CHANGES_H
#define AGENT_IMAGE_CHANGES_H

#include <jansson.h>

#include "common/err.h"

/* Applies `text` to `run`, the "config" member of an image config. It has lines as a Dockerfile
 * has: instructions, which a final backslash continues, comments and blank lines. Variables have
 * the values that Env has before their instruction (dockerfile/words.h). */
int image_change_apply(json_t *run, const char *text, struct err *e);

#endif
