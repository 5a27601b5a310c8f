/* offsite_catalog.h - the backups in a restic repository, and which of them are kept.
 *
 * A backup is an index and the parts that it names: the state, the volumes and the images. Each is
 * a snapshot of one file, whose host is the swarm's id. The index is written last, so a part that
 * no index names is a leftover. Snapshots are named by tags, for `restic copy` changes their ids:
 *
 *     part    swarm-part    id=ID  [node=HOSTNAME, of a volume]
 *     index   swarm-backup  id=ID  at=TIME  [complete]  part=ID ...  hold=ID:UNIX_TIME:VOLUME ...
 *
 * Backups share parts: an image's, and the last good one of a volume that could not be read.
 * An index also has partial=ID for each part whose unit lacks a nested mount.
 * `hold` says that another backup has the last copy of a volume. Each new index repeats these tags.
 */
#ifndef CLI_BACKUP_ENGINE_OFFSITE_CATALOG_H
#define CLI_BACKUP_ENGINE_OFFSITE_CATALOG_H

#include <jansson.h>
#include <stdint.h>

#include "cli/backup/engine/restic.h"

/* An index has the lowest format that describes it. */
#define OFFSITE_INDEX_FORMAT        3 /* an entry is a single file */
#define OFFSITE_INDEX_FORMAT_MOUNTS 2
#define OFFSITE_INDEX_FORMAT_PLAIN  1 /* no entry has a "Kind", so older programs can restore it */

struct offsite_catalog {
    json_t *backups;   /* [{"ID", "Swarm", "CreatedAt", "Complete", "Parts"}], newest first */
    json_t *snapshots; /* by ID: restic's JSON */
};

/* From the output of `restic snapshots --json`. `swarm` NULL: those of every swarm. A backup that
 * lacks a part is not complete. */
void offsite_catalog_init(struct offsite_catalog *c, const json_t *snapshots, const char *swarm);
int offsite_catalog_read(struct offsite_catalog *c, const json_t *access, const char *swarm,
                         struct err *e);
void offsite_catalog_done(struct offsite_catalog *c);

/* Borrowed; NULL: there is none. */
json_t *offsite_catalog_backup(const struct offsite_catalog *c, const char *id);

/* The oldest backup with `part`, which has stored it. Borrowed; NULL: there is none. */
json_t *offsite_catalog_origin(const struct offsite_catalog *c, const char *part);

/* The backup that stored `part` outlives the other rules of retention for the job's "KeepEmptied"
 * days. It gets "HeldFor" and "HeldSince". */
void offsite_catalog_hold(struct offsite_catalog *c, const char *part, const char *volume,
                          int64_t now_ns);
void offsite_catalog_add_hold_tags(const struct offsite_catalog *c, json_t *tags);

/* ERR_CORRUPT if a backup lacks a part, or one of `known` is gone: `restic check` sees neither.
 * `known` is the swarm's list of backups, or NULL. */
int offsite_catalog_check_parts(const struct offsite_catalog *c, const json_t *known,
                                struct err *e);

/* `restic check`, which reads the share `subset` of the data: "2/7". */
int offsite_catalog_check_data(const json_t *access, const char *subset, struct err *e);

/* Both checks, with all data. A repository without a backup fails. `swarm` may be NULL. */
int offsite_catalog_verify(const json_t *access, const char *swarm, const json_t *known,
                           struct err *e);

/* Removes from `c` what the job's Keep* do not keep, and leftovers from before `began_ns`. Returns
 * restic's ids of these snapshots; the caller's. The rules apply to the complete backups, and also
 * to the copies of each volume. The job may have the schedule's "Interval". */
json_t *offsite_catalog_thin(struct offsite_catalog *c, const json_t *job, int64_t began_ns);

/* Passes the file of an index or a part to `drain`. */
int offsite_catalog_dump(const struct offsite_catalog *c, const json_t *access, const char *id,
                         restic_pipe_cb *drain, void *arg, struct err *e);
int offsite_catalog_load(const struct offsite_catalog *c, const json_t *access, const char *id,
                         struct buf *ret, struct err *e);
int offsite_catalog_index(const struct offsite_catalog *c, const json_t *access, const char *id,
                          json_t **ret, struct err *e);

#endif
