/* review.h - one look at the volume records: what claims.c and moves.c share. */
#ifndef MANAGER_VOLUMES_REVIEW_H
#define MANAGER_VOLUMES_REVIEW_H

#include "manager/volumes/state/volume_edit.h"
#include "manager/volumes/state/volume_reports.h"

struct review {
    const struct store *store;
    const struct volume_reports *reports;
    struct volume_edits *edits;
    uint64_t now_ms;
    /* Since when this leader has seen a condition, by the id of its node or move. What a review
     * does not ask about again is forgotten. A new leader counts anew: no clock of another is
     * trusted, and a wait only grows. */
    struct map *was_seen, *is_seen;
    uint64_t wake_ms;      /* look again then; 0: no need */
    bool depends_on_tasks; /* look again when a task comes, runs or ends */
};

/* The condition of `subject` holds now. Has it for `limit_ms`? If not, the review is repeated when
 * it will have. */
bool review_has_lasted(struct review *r, struct id subject, uint64_t limit_ms);
/* The condition of `subject` holds now. For how long has it? */
uint64_t review_duration_ms(struct review *r, struct id subject);

#endif
