/* holders.h - the nodes that already have a volume of a pending task (homes.h), for a slot that is
 * not bound to one. It decides from the records and the nodes' reports, and edits nothing.
 *
 * `use` is an index into h->uses. */
#ifndef MANAGER_SCHEDULER_HOLDERS_H
#define MANAGER_SCHEDULER_HOLDERS_H

#include "manager/scheduler/homes.h"

/* Has the node a current copy? */
bool holders_include(const struct homing *h, size_t use, struct id node);
/* Is another slot of the task's service bound to the node's copy? */
bool holders_serve_other_slot(const struct homing *h, size_t use, struct id node);
/* Is existing data reason enough for the slot to wait for its node? */
bool holders_are_needed(const struct homing *h, size_t use);

/* The nodes that meet the task's constraints and have the volume. Replicas that share the name
 * still spread. Copies that a service uses come first, then those that one used last, then the
 * others; among equals those with files, and of these the service's own. */
struct node_list holders_of(const struct homing *h, size_t use);

/* Sets h->homes[use] if one node has the volume's data. False: the task waits, with h->why. */
bool holders_find_home(struct homing *h, size_t use);

#endif
