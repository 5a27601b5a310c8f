/* volume_stacks.h - gives the audit lines about a volume its stack.
 *
 * A node does not know it: a volume STACK_NAME is of that stack while a service declares it, which
 * a compose file does by labelling the mount. */
#ifndef MANAGER_AUDIT_VOLUME_STACKS_H
#define MANAGER_AUDIT_VOLUME_STACKS_H

#include <stdbool.h>

#include "common/map.h"
#include "proto/audit.pb-c.h"

struct store;

/* Zeroed but for `store`. It borrows from the store, so it lasts one turn of the loop. The services
 * are read once, at the first line about a volume. */
struct volume_stacks {
    const struct store *store;
    struct map by_volume;
    bool is_read;
};

void volume_stacks_done(struct volume_stacks *v);

/* Leaves other lines, and those that have a stack, as they are. */
void volume_stacks_fill_in(struct volume_stacks *v, AuditLine *line);

#endif
