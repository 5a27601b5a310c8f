/* rejections.h - what in a task's spec makes every node reject its tasks, whatever the image and
 * the node are. Docker stores such a service too, so each is a warning of the request that creates
 * or updates it. Pure. */
#ifndef MANAGER_API_REJECTIONS_H
#define MANAGER_API_REJECTIONS_H

#include "proto/objects.pb-c.h"

/* Calls `each` for every reason, with a warning that is `each`'s to free. */
void rejections_each(const TaskSpec *t, void (*each)(void *arg, char *take), void *arg);

#endif
