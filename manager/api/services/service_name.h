/* service_name.h - a name for a service whose maker gave none: "brisk_hopper", as Docker does.
 *
 * The name follows from the service's id, which is that of its request: so a request that runs
 * again, because its verdict was lost with a leader, makes the same service. Pure. */
#ifndef MANAGER_API_SERVICE_NAME_H
#define MANAGER_API_SERVICE_NAME_H

#include <stdbool.h>

#include "common/id.h"

/* The first name of the id's own row of names that `is_taken` does not know. Beyond the plain pairs
 * of words come those with a number. The caller's to free. */
char *service_name_for(struct id id, bool (*is_taken)(void *arg, const char *name), void *arg);

#endif
