/* node_changes.h - which nodes have changed.
 *
 * An event only queues its node, in O(1); a pass marks the node's cells later. The latest changes
 * are also kept in a ring, so that a search for a suitable node reads only what is new to it. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_NODE_CHANGES_H
#define MANAGER_ORCHESTRATOR_DECISIONS_NODE_CHANGES_H

#include "common/map.h"
#include "manager/store/store.h"

#define NODE_CHANGES_KEPT 1024u

struct node_changes {
    struct map nodes; /* those that had an event, by id */
    struct list queue;
    uint64_t count; /* of all events */
    struct id latest[NODE_CHANGES_KEPT];
};

void node_changes_init(struct node_changes *c);
void node_changes_done(struct node_changes *c);

/* Must receive every event of a node. True: the node is queued. */
bool node_changes_on_event(struct node_changes *c, const struct store *s,
                           const struct store_event *e);

static inline bool node_changes_are_queued(const struct node_changes *c)
{
    return !list_empty(&c->queue);
}

struct node_change {
    struct id node_id;
    /* False if it only went between ready, suspect and unknown: that matters to global services
     * alone, and happens to all nodes when the leader changes. */
    bool affects_slots;
};

/* The node that was queued first. There must be one. */
struct node_change node_changes_take(struct node_changes *c, const struct store *s);

/* What the last search found; begins as {0}. One for each service and `suits`. */
struct node_search {
    uint64_t spec_version, count;
    struct id found;
};

/* Does any node suit the spec? */
bool node_changes_search(const struct node_changes *c, const struct store *s,
                         struct node_search *search, const struct spec_version *spec,
                         bool (*suits)(const struct node *n, const TaskSpec *spec));

#endif
