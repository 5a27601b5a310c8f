/* child.h - the container's first process, from clone3 to exec: the whole order in one page. */
#ifndef AGENT_SHIM_CHILD_H
#define AGENT_SHIM_CHILD_H

#include "agent/swarm-shim/protocol/plan.h"

struct child {
    const struct plan *plan;
    const int *fds;   /* the plan's descriptors */
    int sync;         /* to the shim, see report.h */
    int in, out, err; /* stdio; -1 with a terminal, and `in` also when stdin is not kept */
};

/* Never returns. */
_Noreturn void child_run(const struct child *c);

#endif
