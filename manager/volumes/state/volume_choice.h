/* volume_choice.h - the copies of a volume that a person can choose from, and the choice
 * (`swarm volume release --to`). */
#ifndef MANAGER_VOLUMES_STATE_VOLUME_CHOICE_H
#define MANAGER_VOLUMES_STATE_VOLUME_CHOICE_H

#include "manager/volumes/state/volume_edit.h"
#include "manager/volumes/state/volume_reports.h"

/* Does a global service, or one of several replicas, write to the name? Then each node rightly has
 * its own copy, and none is more current than another. A project's replicas count only while they
 * are bound to several copies. */
bool volume_is_per_node(const struct store *s, const char *name);

/* How to continue with a copy that has files and is not on the node `but` (may be none), for the
 * caller to free. NULL: no node is known to have one, and only then may a message advise to start
 * without the data. `r` is the volume's record, or NULL. */
char *volume_choice_advice(const struct store *s, const struct volume_reports *reports,
                           const VolumeRecord *r, const char *name, struct id but);

/* Can tasks continue with the node's copy now? It may be abandoned or superseded. */
bool volume_choice_is_possible(const struct store *s, const struct volume_reports *reports,
                               const char *name, struct id node);

/* Makes the copy on `to` the current one, in place of that on `from`, whose claims it gets. With
 * `from` none, in place of all copies with files that nothing is bound to. */
void volume_choose(struct volume_edits *e, const struct volume_reports *reports, const char *name,
                   struct id from, struct id to);

/* A slot is to start empty: abandons the copies with files that nothing is bound to. */
void volume_choose_none(struct volume_edits *e, const struct volume_reports *reports,
                        const char *name);

/* `old` is a superseded copy that `node` reports. Is it the last one with its data within reach,
 * because no ready node has the current copy that descends from it? */
bool volume_is_last_copy(const struct store *s, const struct volume_reports *reports,
                         struct id node, const NodeVolume *old);

#endif
