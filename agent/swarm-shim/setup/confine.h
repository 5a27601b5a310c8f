/* confine.h - the last steps of every process that enters a container: who it is, what it may do,
 * and exec. Shared by the container's first process and by exec. */
#ifndef AGENT_SHIM_CONFINE_H
#define AGENT_SHIM_CONFINE_H

#include <stdbool.h>

#include "agent/swarm-shim/protocol/plan.h"

/* Enters the working directory, which must lie below the container's root. Call it only when all
 * masks are in place: "." would still show what a later mount covers. */
void confine_chdir(const struct plan *plan, int sync, int root);

/* In the user namespace a child has no id at first: what it makes would belong to nobody. */
void confine_become_root(int sync);

/* For one that will join a running container, before anybody in there can see it: cuts what it may
 * do to `caps` and what confine_process() still needs. */
void confine_join(const struct plan *limits, uint64_t caps, int sync);

/* What the shim blocked is none of the next program's business. It ignores none. */
void confine_unblock_signals(void);

/* Closes all descriptors above 2 but these. */
void confine_keep_only(const int *fds, size_t n, int sync);

/* The part of confine_process() that need not wait for the start, and must come before it: `caps`
 * becomes the bounding set, and nothing but `sync` and `kept` (close-on-exec; -1 = none) stays open
 * above descriptor 2. */
void confine_prepare(uint64_t caps, int sync, int kept);

/* The kernel takes a third of a millisecond to compile a filter, so the default one is loaded
 * before the wait for the start. A user's profile may forbid that wait. False if no filter was
 * loaded: confine_process() then loads it, and reports a failure as the start's. */
bool confine_load_filter_early(const struct plan *plan);

/* Capabilities, groups, ids, no_new_privs and the system call filter, in the only order that works.
 * Ids come from `who`, what else limits it from `limits`: an exec can choose its user, never those.
 * `caps` is what root gets, as far as we have them ourselves. */
void confine_process(const struct plan *who, const struct plan *limits, uint64_t caps,
                     bool has_filter, int sync);

/* Finds the command of `plan` as execvp() would, in the PATH of its environment, and becomes it.
 * The environment is `plan`'s, over that of `base` where there is one. */
_Noreturn void confine_exec(const struct plan *plan, const struct plan *base, int sync);

#endif
