/* agent.h - swarmd put together: opens its parts in the order in which they need each other, ties
 * them, and closes them backwards.
 *
 *     lock ─► runtime, networks, resolver, volumes ─► runner, images ─► reporter, tasks ─► session
 *          ─► api
 *          ─► containers adopted ─► tasks loaded ─► node (identity, manager process) ─► listening
 *
 * Closing leaves what runs running: containers, the manager, the network. */
#ifndef AGENT_AGENT_H
#define AGENT_AGENT_H

#include <stdbool.h>

#include "common/err.h"

struct agent;
struct loop;
struct options;

/* Opens all parts; blocks for some milliseconds. Borrows both. Adopting what an earlier swarmd left
 * and listening follow on the loop: `failed` is called if that goes wrong, at most once. On failure
 * here too, `*ret` is set and must be closed. */
int agent_open(struct agent **ret, struct loop *loop, const struct options *o,
               void (*failed)(void *arg, const struct err *e), void *arg, struct err *e);

/* The node's state in one line, the caller's to free. NULL until the API serves: it listens, and
 * this node's own manager answers or has failed. That needs neither a quorum nor an unlocked swarm.
 */
char *agent_status(const struct agent *g);
bool agent_has_autolock(const struct agent *g);

/* Moves the reloadable values of `fresh` into `current`, the options that the agent was opened
 * with, and applies them; `fresh` gets the old values. Logs what changed and what needs a restart.
 * On failure nothing has changed. */
int agent_reload(struct agent *g, struct options *current, struct options *fresh, struct err *e);

/* The first part of a stop: see api_finish_polls(). `finished` may be called at once. */
void agent_finish_polls(struct agent *g, void (*finished)(void *arg), void *arg);

/* Says GOODBYE to the leader, closes and frees, then calls `closed`. Once. */
void agent_close(struct agent *g, void (*closed)(void *arg), void *arg);

#endif
