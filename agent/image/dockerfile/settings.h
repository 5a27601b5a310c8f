/* settings.h - the instructions that change how an image runs: CMD ENTRYPOINT ENV EXPOSE
 * HEALTHCHECK LABEL ONBUILD SHELL STOPSIGNAL USER VOLUME WORKDIR. Pure. */
#ifndef AGENT_IMAGE_DOCKERFILE_SETTINGS_H
#define AGENT_IMAGE_DOCKERFILE_SETTINGS_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/image/dockerfile/instruction.h"
#include "agent/image/dockerfile/words.h"
#include "common/buf.h"
#include "common/err.h"

/* All three are borrowed. */
struct settings {
    json_t *run;         /* the "config" member of an image config */
    struct words *words; /* ENV adds to its variables */
    struct buf *history; /* gets the instruction with its values expanded */
};

bool settings_has(enum keyword keyword);
int settings_apply(const struct settings *s, const struct instruction *in, struct err *e);

/* The argv of RUN, CMD or ENTRYPOINT in the shell form. The caller's. */
json_t *settings_shell_command(const json_t *run, const char *command);

/* Replaces or adds NAME=value in the config's Env. */
void settings_set_env(json_t *run, const char *name, const char *value);

#endif
