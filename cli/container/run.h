/* run.h - `create` and `run`: from flags to a container, with a pull if its image is missing. */
#ifndef CLI_RUN_H
#define CLI_RUN_H

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag *const run_create_flags[], *const run_flags[];

int run_create(struct app *a, const struct opts *o, struct err *e);

/* Ends with the container's exit code; or with 125, 126 or 127 if it did not run. */
int run_container(struct app *a, const struct opts *o, struct err *e);

#endif
