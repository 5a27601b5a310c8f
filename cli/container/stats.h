/* stats.h - `stats`: the resource usage of containers. */
#ifndef CLI_STATS_H
#define CLI_STATS_H

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag *const stats_flags[];
int stats_show(struct app *a, const struct opts *o, struct err *e);

#endif
