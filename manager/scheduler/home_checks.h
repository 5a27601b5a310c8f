/* home_checks.h - whether the nodes that a pending task is bound to (homes.h) can give it its data.
 *
 * An agent creates an empty volume for a task if it has no current one, so a task must not be sent
 * to a node on the word of a record that the node's report contradicts. */
#ifndef MANAGER_SCHEDULER_HOME_CHECKS_H
#define MANAGER_SCHEDULER_HOME_CHECKS_H

#include "manager/scheduler/homes.h"

/* Must the task wait, because one of h->homes is not ready, or its copy is missing or superseded?
 * h->why says so, or stays NULL if a report or a correction of the record is about to come. */
bool home_checks_hold_back(struct homing *h);

#endif
