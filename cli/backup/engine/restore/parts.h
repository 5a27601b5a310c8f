/* parts.h - brings the parts of a backup out of the repository, for both kinds of restore. */
#ifndef CLI_BACKUP_ENGINE_RESTORE_PARTS_H
#define CLI_BACKUP_ENGINE_RESTORE_PARTS_H

#include "cli/backup/engine/backup_input.h"
#include "cli/backup/engine/offsite_catalog.h"

struct app;

/* All borrowed. */
struct restore_source {
    struct app *app;
    const json_t *access;
    const struct offsite_catalog *catalog;
    json_t *warnings;      /* collects the nodes' warnings, which are also printed; may be NULL */
    bool is_whole, spares; /* RESTORE_WHOLE and RESTORE_SPARE */
};

/* Gives `in` the file of the swarm's state, and its key. */
int restore_load_state(const struct restore_source *s, const json_t *index, struct backup_input *in,
                       struct err *e);
/* That state as in common/backup/offsite_restore.h; the caller's. */
int restore_describe_state(const struct restore_source *s, const json_t *index, json_t **ret,
                           struct err *e);

/* Sends the entry's part as the body of PUT `path`. */
int restore_put_part(const struct restore_source *s, const json_t *entry, const char *path,
                     struct err *e);
/* Refuses an item that the version of its node would restore wrongly. */
int restore_check_node(const struct restore_source *s, const json_t *item, struct err *e);
/* `item` has "Part", "To" and "Directory" (plan.h). `step` is "unpack", "replace" or "discard". */
int restore_directory(const struct restore_source *s, const json_t *item, const char *step,
                      struct err *e);
/* The slots that the item's directory holds on the node `from`, which may be "", follow it to "To".
 */
int restore_move_slots(struct app *a, const json_t *item, const char *from, struct err *e);
/* On this node, from which the others fetch it. It gets no tag. */
int restore_load_image(const struct restore_source *s, const json_t *image, struct err *e);

#endif
