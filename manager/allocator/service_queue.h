/* service_queue.h - the services to look at, and the allocation of what they lack: the ingress
 * network, virtual IPs and published ports. */
#ifndef MANAGER_ALLOCATOR_SERVICE_QUEUE_H
#define MANAGER_ALLOCATOR_SERVICE_QUEUE_H

#include "common/map.h"
#include "manager/allocator/allocator.h"
#include "manager/allocator/networks.h"
#include "manager/allocator/ports.h"
#include "manager/allocator/task_queues.h"
#include "manager/allocator/waiting.h"
#include "manager/store/rules/pass.h"

struct service_queue {
    struct loop *loop;
    struct store *store;
    struct networks *networks;
    struct waiting *waiting;   /* tasks that wait for a service ... */
    struct task_queues *tasks; /* ... move here when it has changed */
    struct map services;       /* id -> itself: those to look at */
    struct port_set ports; /* in use, once that was asked; for as long as services are looked at */
    struct map refused;    /* service id -> why it does not get what it needs */
    allocator_each_port each_port; /* NULL: nobody knows */
    void *each_port_arg;
};

/* Borrows its arguments. */
void service_queue_init(struct service_queue *q, struct loop *loop, struct store *store,
                        struct networks *networks, struct waiting *waiting,
                        struct task_queues *tasks);
void service_queue_done(struct service_queue *q);

void service_queue_add(struct service_queue *q, struct id service);
/* Queues the refused services again: something may be free now. */
void service_queue_retry(struct service_queue *q);
/* Forgets why the service was refused, and wakes the tasks that waited for it. */
void service_queue_unblock(struct service_queue *q, struct id service);

/* Does the service have all that its tasks need? */
bool service_queue_has_all(const struct service_queue *q, const Service *svc);
/* Allocates for one service at most: a change is applied whole or not at all, and a service that
 * was updated meanwhile must not hold up the others. True: there are more. */
bool service_queue_allocate(struct service_queue *q, struct pass *pass, Change *c);

#endif
