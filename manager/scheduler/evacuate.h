/* evacuate.h - moving the volumes of a pending task to a node that takes it (homes.h).
 *
 * The scheduler chooses the target and writes the move; manager/volumes/ takes it through its
 * steps. The task stays pending until the volumes are there. */
#ifndef MANAGER_SCHEDULER_EVACUATE_H
#define MANAGER_SCHEDULER_EVACUATE_H

#include "manager/scheduler/homes.h"

/* Is a node of its volumes drained, excluded by the task's constraints or its limit of replicas, or
 * are there several? */
bool evacuate_is_needed(const struct homing *h);

/* Starts a move, or says in h->why why none can start. False: the slot can use another node's
 * copies of the volumes that had to move, and is no longer bound by its own. */
bool evacuate_start(struct homing *h);

/* Does the task wait for a move that is under way? Then h->why says so. A move that was started for
 * this slot is given up if it is not needed any more, and gets another target if it is stuck. */
bool evacuate_follow(struct homing *h);

/* Has the record, which may be NULL, a move that evacuate_reserve() keeps room for? */
bool evacuate_is_under_way(const VolumeRecord *r);
/* Keeps room on their targets for the tasks that wait for moves of the volume, during the present
 * trial of `set`. */
void evacuate_reserve(struct nodeset *set, const char *volume);

#endif
