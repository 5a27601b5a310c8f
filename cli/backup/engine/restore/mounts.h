/* mounts.h - which mounts of services mean an entry of a backup, and the specs that services get
 * in a restore. Pure. Items are those of plan.h; a `node` has "ID", "Hostname" and "Labels". */
#ifndef CLI_BACKUP_ENGINE_RESTORE_MOUNTS_H
#define CLI_BACKUP_ENGINE_RESTORE_MOUNTS_H

#include <jansson.h>
#include <stdbool.h>

#define RESTORE_MOUNTS_PATH "TaskTemplate.ContainerSpec.Mounts"

/* The first object of the list that has `text` at `path`; borrowed. NULL: none. */
json_t *restore_find(const json_t *list, const char *path, const char *text);
/* The stack of a service, network, secret or config; "" if it has none. */
const char *restore_stack_of(const json_t *spec);
/* 1 for "db.1" or "db.1:/data" and the service db; 0 if `user` is no slot of that service. */
long long restore_slot_of(const char *user, const char *service);

/* An item's "Mounts" among `services`; the caller's. */
json_t *restore_mounts_of(const json_t *services, const json_t *entry, const json_t *node);
/* The source of the mount at `target`, with its templates filled in; the caller's. NULL: none. */
char *restore_source_at(const json_t *spec, const char *target, long long slot, const json_t *node);

/* Removes the labels that a new service is refused for, with a sentence in `changes` for each. */
void restore_drop_stray_labels(json_t *spec, json_t *changes);
/* Makes the tasks find the items that nothing binds them to: an anonymous volume gets a name, and
 * the only task of a directory a constraint. Adds a sentence to `changes` (may be NULL) for each.
 */
void restore_adapt_spec(json_t *spec, const json_t *items, json_t *changes);

/* "copy_data" for "shop_data" of the stack shop; the caller's. */
char *restore_copy_name(const char *name, const char *stack, const char *as);
/* The spec of a copy that shares no port, route or writable data with the original; the caller's.
 * Its networks, secrets and configs are still the backup's. */
json_t *restore_copy_spec(const json_t *spec, const json_t *request, const json_t *items,
                          json_t *changes);

#endif
