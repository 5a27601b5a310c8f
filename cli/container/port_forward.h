/* port_forward.h - `port-forward`: local TCP ports that lead to ports of a task on any node. */
#ifndef CLI_CONTAINER_PORT_FORWARD_H
#define CLI_CONTAINER_PORT_FORWARD_H

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag port_forward_flags[];

/* Serves until a signal ends it. */
int port_forward(struct app *a, const struct opts *o, struct err *e);

#endif
