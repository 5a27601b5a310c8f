/* leadership_events.h - notices who leads and which managers answer. Neither is in the store, so
 * both are looked at once a second.
 *
 * Every manager knows who leads; who answers, the leader alone. */
#ifndef MANAGER_API_LEADERSHIP_EVENTS_H
#define MANAGER_API_LEADERSHIP_EVENTS_H

#include "common/id.h"
#include "common/loop.h"
#include "common/map.h"

struct api;
struct node;

/* `what` of node `n` was `old` and is `new`: "leader", "false", "true". All borrowed. */
typedef void leadership_event_cb(void *arg, const struct node *n, const char *what, const char *old,
                                 const char *new);

struct leadership_events {
    struct api *api;
    struct timer look;
    struct id leader;       /* the last one that was known */
    struct map unreachable; /* ids of nodes */
    bool leads;             /* this manager does */
    leadership_event_cb *tell;
    void *arg;
};

void leadership_events_init(struct leadership_events *l, struct api *a, leadership_event_cb *tell,
                            void *arg);
void leadership_events_lead(struct leadership_events *l, bool is_leader);
/* Nothing is told afterwards. May be called again. */
void leadership_events_done(struct leadership_events *l);

#endif
