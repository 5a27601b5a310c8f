/* plan.h - what `swarm backup restore` takes from a backup, and where it goes. Pure.
 *
 * An item is an entry of the index's "Volumes", with these members too:
 *
 *     "Mounts"     [{"Service", "Slot", "Target", "Writes", "IsGlobal", "IsPinned"}]: who had it
 *                  at the backup. "Slot" is 0 if every task of the service on that node has it
 *     "Slots"      ["db.1"]: the slots that were bound to it
 *     "From"       the id of the node whose copy it replaces, if there is one
 *     "Home"       the id of the node on which its directory holds its slot now, if it does
 *     "To"         its new node, as GET /nodes lists it
 *     "IsLate"     its task starts after the members with newer data (manager/volumes/restores.h)
 *     "Volume"     its new name, or
 *     "Directory"  the path of the host that it replaces */
#ifndef CLI_BACKUP_ENGINE_RESTORE_PLAN_H
#define CLI_BACKUP_ENGINE_RESTORE_PLAN_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

/* It owns all members but the first two. */
struct restore_plan {
    const json_t *request;             /* the body of POST /swarm.v1/backups/offsite/restore */
    const json_t *backup;              /* of the catalog */
    json_t *index, *state;             /* the second: common/backup/offsite_restore.h */
    json_t *nodes, *services, *copies; /* the swarm now; the last: GET /swarm.v1/volumes */

    json_t *chosen; /* the specs of the services that were asked for, by name, from the backup */
    json_t *items;
    json_t *gaps;  /* texts: why the result would not be one consistent state */
    json_t *notes; /* texts: warnings */
};

/* plan.c: sets the second group of members. ERR_NOT_FOUND: the backup lacks what was asked for. */
int restore_plan_select(struct restore_plan *p, struct err *e);
void restore_plan_done(struct restore_plan *p);
bool restore_plan_is_copy(const struct restore_plan *p);
/* Does one task write to both items? */
bool restore_items_share_a_task(const json_t *a, const json_t *b);

/* place.c: gives each item its node and its name, and adds the gaps that the swarm shows. */
int restore_plan_place(struct restore_plan *p, struct err *e);

/* changes.c: notes how the services differ from those that wrote the data. `origins` has the
 * "Services" of the backup that stored an item, by its "Part", if that is not the plan's backup. */
void restore_plan_note_changes(struct restore_plan *p, const json_t *origins);
/* changes.c: a service that is created again gets the secrets that have its names now. `present` is
 * GET /secrets or GET /configs, and `list` "Secrets" or "Configs". */
void restore_plan_note_namesakes(struct restore_plan *p, const json_t *spec, const char *list,
                                 const json_t *present);

/* The backups that `at` allows, newest first; the caller's. It is "", a day in UTC, or a time. */
int restore_candidates(const json_t *backups, const char *at, json_t **ret, struct err *e);

#endif
