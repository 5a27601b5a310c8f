/* changes.h - Dockerfile instructions that change how an image runs (`import --change`, `commit
 * --change`): CMD ENTRYPOINT ENV EXPOSE HEALTHCHECK LABEL ONBUILD STOPSIGNAL USER VOLUME WORKDIR.
 */
#ifndef AGENT_IMAGE_CHANGES_H
#define AGENT_IMAGE_CHANGES_H

#include <jansson.h>

#include "common/err.h"

/* Applies one instruction to `run`, the "config" member of an image config. Variables have the
 * values that its Env has before the instruction (words.h). */
int image_change_apply(json_t *run, const char *instruction, struct err *e);

#endif
