/* offsite_hosts.h - which new host takes the place of which lost one in a restore, and what that
 * changes in names and constraints. Pure. */
#ifndef CLI_BACKUP_ENGINE_RESTORE_OFFSITE_HOSTS_H
#define CLI_BACKUP_ENGINE_RESTORE_OFFSITE_HOSTS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

/* A label of a new node while the restore lasts, followed by the id of the node that it replaces.
 * Its value lists the volumes whose restore has begun there, each between commas. */
#define OFFSITE_PROGRESS_LABEL "swarm.restore."

/* [{"Old": node of the index, "New": node of GET /nodes}] for each node of the backup that is not
 * ready; the caller's. "New" is absent if there is none. It is the node that an earlier run of the
 * command chose, else the one in `choices` (["OLD=NEW"]), else the one with the same hostname.
 * A node that had been removed, and is known only by its volumes, has "IsRemoved" in "Old". */
int offsite_hosts_match(const json_t *index, const json_t *nodes, const json_t *choices,
                        json_t **ret, struct err *e);

/* Had the old node volumes, or does a constraint ask for it or for a label of it? */
bool offsite_hosts_need(const json_t *index, const json_t *services, const json_t *old);

/* Makes the constraints on node.id and node.hostname name the new hosts. False: none is changed. */
bool offsite_hosts_rewrite(const json_t *pairs, json_t *spec);

/* The name that the volume needs on the new host, for it may come from a template with the node's
 * id or hostname. The caller frees it. */
char *offsite_hosts_volume_name(const json_t *pair, const json_t *services, const char *name);

/* Is this entry of an index a volume on a file server? It was not lost with its node. */
bool offsite_hosts_is_shared(const json_t *entry);

#endif
