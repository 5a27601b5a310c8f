/* container_body.h - the flags of `create`, `run` and `update`, as the bodies that docker sends.
 * What no flag names is left out, which the API reads as its default. */
#ifndef CLI_CONTAINER_BODY_H
#define CLI_CONTAINER_BODY_H

#include <jansson.h>

#include "cli/flags/opt.h"
#include "common/err.h"

extern const struct flag container_body_flags[];  /* create and run, with endpoints_create_flags */
extern const struct flag container_limit_flags[]; /* these two and update */

/* The arguments are IMAGE [COMMAND...]. *ret is a new reference. An error names its flag. */
int container_body_of_create(const struct opts *o, json_t **ret, struct err *e);

/* Adds container_limit_flags to a HostConfig, or to the body of an update. */
int container_body_limits(json_t *host_config, const struct opts *o, struct err *e);

#endif
