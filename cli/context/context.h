/* context.h - chooses the daemon: an address, or one of the contexts that docker keeps beside
 * config.json.
 *
 * In this order: --context, -H, $SWARM_HOST, $DOCKER_HOST, $DOCKER_CONTEXT, currentContext, the
 * default socket. $DOCKER_CONTEXT and currentContext count only under the name `docker`: they were
 * set for that program, and a script that runs `swarm` means this host. */
#ifndef CLI_CONTEXT_H
#define CLI_CONTEXT_H

#include "cli/base/app.h"
#include "cli/flags/opt.h"

extern const struct flag context_flags[]; /* --context, before the command */

/* A client for that daemon, which is a->host unless a context applies. The caller frees *ret, after
 * a failure too. */
int context_open_client(struct app *a, struct client **ret, struct err *e);

/* The same for the context `name`. */
int context_open_named(const struct app *a, const char *name, struct client **ret, struct err *e);

#endif
