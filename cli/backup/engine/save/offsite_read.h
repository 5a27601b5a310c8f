/* offsite_read.h - reads the volumes of one group (offsite_plan.h) from their node into the
 * repository, and makes their entries for the index. offsite_units.h decides when. */
#ifndef CLI_BACKUP_ENGINE_SAVE_OFFSITE_READ_H
#define CLI_BACKUP_ENGINE_SAVE_OFFSITE_READ_H

#include "cli/backup/engine/save/offsite_part.h"

/* The copies that the nodes have made for all members of a cluster. */
struct shared_instant {
    const char *id;
    int64_t at_ns;
};

/* Only its node knows whether the source of a bind mount is a directory that can be backed up. */
void offsite_read_probe_bind(struct offsite_job *j, json_t *row);

/* The longest pause that the labels of all `users` allow. */
int64_t offsite_read_pause_ms(const json_t *users);

/* `*ret` stays NULL if the node is older: it takes the time for the path of a file. */
int offsite_read_census(struct offsite_job *j, const json_t *row, json_t **ret, struct err *e);

/* Refills `entries` with an entry and a census for each volume, and adds to `handles` what the node
 * calls them. */
int offsite_read_begin(struct offsite_job *j, const json_t *group, json_t *entries, json_t *handles,
                       struct err *e);

/* Without `shared`, the first request makes the node copy all volumes of the unit at one instant.
 * Several volumes are copied also if nothing uses them, for a task could run between the reading of
 * two. */
int offsite_read_volumes(struct offsite_job *j, const json_t *group, json_t *entries,
                         const struct shared_instant *shared, struct err *e);

/* The unit lacks a nested mount, so retention does not count its parts as good copies. */
void offsite_read_mark_partial(json_t *entries);

#endif
