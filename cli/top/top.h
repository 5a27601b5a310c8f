/* top.h - `top` without an argument: what the nodes and the services of the swarm use. */
#ifndef CLI_TOP_TOP_H
#define CLI_TOP_TOP_H

#include "cli/flags/opt.h"

struct app;

extern const struct flag top_swarm_flags[];

/* Live on a terminal; otherwise once, or at every --interval. */
int top_swarm(struct app *a, const struct opts *o, struct err *e);

#endif
