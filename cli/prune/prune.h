/* prune.h - the commands that remove unused objects. They share their confirmation, the
 * pruneFilters of config.json, and the report, which is docker's. */
#ifndef CLI_PRUNE_H
#define CLI_PRUNE_H

#include <stdint.h>

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag prune_flags[]; /* --filter and --force, which all of them have */

int prune_containers(struct app *a, const struct opts *o, struct err *e);
int prune_networks(struct app *a, const struct opts *o, struct err *e);
int prune_volumes(struct app *a, const struct opts *o, struct err *e); /* with --all */
int prune_images(struct app *a, const struct opts *o, struct err *e);  /* with --all */

/* The last line of the report. */
void prune_print_reclaimed(struct app *a, int64_t bytes);

#endif
