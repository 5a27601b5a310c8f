/* offsite_part.h - what the files of the job (offsite_job.h) share, and how it stores one snapshot.
 */
#ifndef CLI_BACKUP_ENGINE_SAVE_OFFSITE_PART_H
#define CLI_BACKUP_ENGINE_SAVE_OFFSITE_PART_H

#include "cli/backup/engine/offsite_catalog.h"
#include "cli/backup/engine/save/offsite_plan.h"
#include "cli/base/client.h"
#include "cli/base/outage.h"

#define OFFSITE_TAG_ID_BYTES 6

/* The first few of many messages. */
struct offsite_notes {
    struct buf text;
    size_t count;
};

struct offsite_job {
    struct app *app;
    json_t *order;
    const json_t *access;
    struct offsite_catalog catalog;
    struct offsite_unit *units; /* offsite_units.h */
    bool is_checked;
    int n_expired; /* restic snapshots that retention has deleted */
    struct outage outage;

    /* Of the round. */
    int64_t began_ns;
    json_t *swarm, *status, *nodes, *services, *listed, *rows; /* as the swarm was then */
    json_t *index;                                             /* all but the volumes */
    json_t *last_index; /* NULL: there is no earlier backup */
    json_t *stored;     /* "Volumes" of the index that was stored last, by its backup's id */
    json_t *interim;    /* the set of the ids of its indexes that did not wait for all hooks */
    struct offsite_notes errors, warnings;
};

struct offsite_download {
    struct client *client;
    struct request request;
    bool must_be_still; /* a volume that is read in place, as nothing uses it */
    json_t *headers;    /* of the answer */
    int fd;
    int64_t bytes;
};

__attribute__((format(printf, 2, 3))) void offsite_note(struct offsite_notes *n, const char *format,
                                                        ...);
const char *offsite_notes_text(struct offsite_notes *n); /* once */
void offsite_notes_done(struct offsite_notes *n);

/* How often a part or a unit is begun again after an interruption. */
#define OFFSITE_REPEATS_MAX 2

/* Is it how a request fails during an election, or while a node reconnects? */
bool offsite_is_interruption(int rv);
/* Takes the result of every request that only reads. True, after a pause: send it again, because
 * it was interrupted, and the node `node_id` that it needs (NULL: none) is not down. */
bool offsite_asks_again(struct offsite_job *j, const char *node_id, int rv, const struct err *e);
/* As app_get(), and it asks again. */
int offsite_get(struct offsite_job *j, const char *path, json_t **ret, struct err *e);

/* Random, in hex; the caller's. */
char *offsite_new_id(size_t n_bytes);

/* The arguments that store standard input as `file`. Takes the tags. */
json_t *offsite_part_words(const struct offsite_job *j, const char *file, const char *id,
                           json_t *take);

/* Stores the answer to a request. `*ret_id` names the part; the caller's. */
int offsite_part_store(struct offsite_job *j, const char *file, const char *node,
                       struct offsite_download *d, char **ret_id, struct err *e);
void offsite_download_done(struct offsite_download *d);

/* Does the repository have the "Part" of this entry of an index? */
bool offsite_part_exists(const struct offsite_job *j, const json_t *entry);

struct offsite_listing offsite_listing_now(const struct offsite_job *j);
/* The last index's entry for a row of `j->rows`, borrowed; NULL if it has none. */
json_t *offsite_last_entry_of(const struct offsite_job *j, const json_t *row);

#endif
