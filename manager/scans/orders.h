/* orders.h - orders to the agents of managers, each with one answer. */
#ifndef MANAGER_SCANS_ORDERS_H
#define MANAGER_SCANS_ORDERS_H

#include "common/list.h"
#include "manager/scans/scans.h"

#define ORDER_LOST                                                                                 \
    ERR_EOF /* ScanAnswer.code: the node could not be reached, or its session ended */

struct scan_orders {
    struct loop *loop;
    scans_send *send;
    void *arg;
    struct list open;
};

/* `answer` is borrowed. It has a state unless its code is an error. */
typedef void scan_answer_cb(void *arg, struct id node, const ScanAnswer *answer);

void scan_orders_init(struct scan_orders *o, struct loop *loop, scans_send *send, void *arg);
void scan_orders_done(struct scan_orders *o); /* no callback comes any more */

/* `cb` comes once, from the loop. */
void scan_orders_send(struct scan_orders *o, struct id node, const ScanOrder *order,
                      scan_answer_cb *cb, void *arg);

void scan_orders_on_answer(struct scan_orders *o, struct id node, const uint8_t *p, size_t n);
void scan_orders_on_session(struct scan_orders *o, struct id node);

#endif
