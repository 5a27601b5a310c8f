/* node_fit.h - may a task stay on its node? For tasks that are there; choosing is the scheduler's.
 */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_NODE_FIT_H
#define MANAGER_ORCHESTRATOR_DECISIONS_NODE_FIT_H

#include "manager/store/store.h"

enum node_fit {
    NODE_FITS,
    NODE_KEEPS,        /* what is there stays, nothing new comes: paused, silent, not yet seen */
    NODE_UNFIT,        /* no longer meets the constraints */
    NODE_LOSES_VOLUME, /* volume_fit.h alone says so */
    NODE_DRAINED,
    NODE_SHUTTING_DOWN, /* its host; its agent still reports */
    NODE_DOWN,          /* or left */
    NODE_GONE,          /* removed */
};

/* `n` is NULL for a node that was removed. */
enum node_fit node_fit(const struct node *n, const TaskSpec *spec);

/* It is down, and could keep such a task if it were heard again. */
bool node_may_return(const struct node *n, const TaskSpec *spec);

/* The last answer of fit_cache_get(); begins as {0}, and is good for one pass. A decision asks
 * about the same task many times, and constraints are costly to check. */
struct fit_cache {
    struct id node_id;
    const TaskSpec *spec;
    const struct node *node;
    enum node_fit fit; /* node_fit() */
    bool may_return;   /* node_may_return() */
};
const struct fit_cache *fit_cache_get(struct fit_cache *c, const struct store *s,
                                      const struct task *t);

/* What has happened, for the log ("node is down") and for the task. */
const char *node_fit_text(enum node_fit fit);

#endif
