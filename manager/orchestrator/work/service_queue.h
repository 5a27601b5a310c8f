/* service_queue.h - the services that have work (service_work.h), and whose turn it is.
 *
 * Services are served by urgency, and take turns within it. Less urgent ones that got no turn for
 * a few passes go ahead, so nothing starves. */
#ifndef MANAGER_ORCHESTRATOR_WORK_SERVICE_QUEUE_H
#define MANAGER_ORCHESTRATOR_WORK_SERVICE_QUEUE_H

#include "manager/orchestrator/work/service_work.h"

struct service_queue {
    const struct store *store;
    struct loop *loop;
    struct pass *pass;
    struct map services; /* every service that was met, with or without work */
    struct list queues[URGENCIES];
    uint32_t passed_over[URGENCIES]; /* in so many passes in a row */
    struct list globals;
    struct list stranded;  /* have tasks that no other node could run (outage.h) */
    struct list in_change; /* have put something into the last change */
};

/* Borrows all three. Whatever adds work marks `pass`. */
void service_queue_init(struct service_queue *q, const struct store *store, struct loop *loop,
                        struct pass *pass);
void service_queue_done(struct service_queue *q);

/* A service that may not have been met yet: if so, all of it is due. */
void service_queue_meet(struct service_queue *q, struct id service_id);
void service_queue_on_service_event(struct service_queue *q, const struct store_event *e);

/* See service_work_touch() and service_work_mark(). Both do nothing if the service is gone. */
void service_queue_touch(struct service_queue *q, struct id service_id, struct cell_key key);
void service_queue_mark(struct service_queue *q, struct id service_id, struct mark mark);
/* Marks the cell only if its service has slot counts. */
void service_queue_mark_counted(struct service_queue *q, struct id service_id, struct cell_key key);
/* A task in the cell has begun to run: marks it unless that changes nothing. */
void service_queue_mark_start(struct service_queue *q, struct id service_id, struct cell_key key);
/* Marks the tasks that share a host directory with `svc`, which may be NULL: they follow it to its
 * node, also without a claim of their own. */
void service_queue_mark_sharers(struct service_queue *q, const struct service *svc);
/* Marks the node's cell of each global service. */
void service_queue_mark_globals(struct service_queue *q, struct id node_id);
/* All cells of the global services that pause while this volume is moved. */
void service_queue_mark_volume(struct service_queue *q, const char *name);
/* Nodes have changed: stranded services look for one again. */
void service_queue_mark_stranded(struct service_queue *q);
/* The last change has failed. */
void service_queue_failed(struct service_queue *q);

/* Gives turns until the pass is full; at least one. True: there is more. */
bool service_queue_decide(struct service_queue *q, struct deciding *d);

#endif
