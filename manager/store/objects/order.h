/* order.h - tasks of a service (by slot, then age) and of a node (by age), in order.
 *
 * A treap over handles: O(log n) to insert, remove and find, O(1) amortised to walk, O(1) to add
 * behind the last. The order is that of the keys alone, whatever the history: a store that was
 * restored lists its tasks as the one it came from. Keys (slot, created_at, id) never change. */
#ifndef MANAGER_STORE_ORDER_H
#define MANAGER_STORE_ORDER_H

#include "manager/store/objects/tasks.h"

void order_insert(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle);
void order_remove(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle);
uint32_t order_next(const struct tasks *t, enum order_kind kind, uint32_t handle); /* 0: the end */
/* The first task of `o` (BY_SERVICE) whose slot is not below `slot`; 0: none. */
uint32_t order_from_slot(const struct tasks *t, const struct order *o, uint64_t slot);

/* By slot, age, id: the order of BY_SERVICE within a service. */
int task_compare_by_slot(const struct task *a, const struct task *b);

#endif
