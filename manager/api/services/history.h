/* history.h - a service's revisions: what one changed, in words. */
#ifndef MANAGER_API_HISTORY_H
#define MANAGER_API_HISTORY_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

/* "image a:1 -> a:2, replicas 3 -> 5, Env": values of these two, names of all else, which may be
 * long or nobody's business. The caller's. */
char *history_difference(const ServiceSpec *old, const ServiceSpec *new, bool is_rollback);

#endif
