/* empty_copies.c - see empty_copies.h. */
#include "manager/volumes/empty_copies.h"

#include "common/mem.h"
#include "manager/volumes/state/volume_group.h"
#include "manager/volumes/state/volume_lineage.h"
#include "manager/volumes/state/volume_loss.h"
#include "manager/volumes/state/volume_start.h"

#define WAS_EMPTY "it was empty, so its tasks have joined those of another node"

static bool is_empty_on(const struct review *r, const char *name, struct id node)
{
    const NodeVolume *v = volume_reports_find(r->reports, node, name, NODE_VOLUME__STATE__CURRENT);
    return v != NULL && v->bytes == 0 && v->kind == NODE_VOLUME__KIND__DIRECTORY;
}

static bool is_at_rest(const struct review *r, const char *name, struct id node)
{
    const VolumeRecord *record = volume_edits_read(r->edits, name);
    const VolumeCopy *copy = volume_copy_on(record, node);
    return copy != NULL && copy->state == VOLUME_COPY__STATE__CURRENT && copy->move == NULL &&
           volume_copy_status(r->store, r->reports, record, name, node) == COPY_READY;
}

/* Also counts the slots that are scaled away, which would return to the copy. `to` NULL: to any
 * node. */
static bool can_all_go(const struct review *r, const char *name, struct id from,
                       const struct node *to)
{
    const VolumeRecord *record = volume_edits_read(r->edits, name);
    size_t users = 0;
    for (size_t i = 0; i < record->n_claims; i++) {
        const struct service *svc = store_service_named(r->store, record->claims[i]->service);
        if (svc == NULL || !volume_claim_binds_to(record->claims[i], from))
            continue;
        if (!volume_is_one_place(svc->o->spec) ||
            (to != NULL && !volume_node_suits(to, svc->spec->spec)))
            return false;
        users++;
    }
    return users > 0;
}

/* A volume of the group that the target lacks moves with its task. One that both nodes have must be
 * empty here, or the task could not start there. */
static bool try_to_join(struct review *r, const char *name, struct id from, struct id to)
{
    const struct node *target = store_node(r->store, to);
    if (!is_at_rest(r, name, to) ||
        !volume_is_wanted_on(r->store, name, volume_edits_read(r->edits, name), to) ||
        target->o->spec->availability != NODE_SPEC__AVAILABILITY__ACTIVE)
        return false;
    CLEANUP(volume_group_done) struct volume_group g = {.edits = r->edits, .reports = r->reports};
    volume_group_add(&g, name, from);
    for (size_t i = 0; i < g.n_members; i++) {
        const char *member = g.members[i].name;
        bool has_rival = volume_copy_on(volume_edits_read(r->edits, member), to) != NULL;
        if (g.held != NULL || !is_at_rest(r, member, from) ||
            !can_all_go(r, member, from, target) ||
            (has_rival && !(is_empty_on(r, member, from) && is_at_rest(r, member, to))))
            return false;
    }
    for (size_t i = 0; i < g.n_members; i++) {
        const char *member = g.members[i].name;
        if (volume_copy_on(volume_edits_read(r->edits, member), to) == NULL)
            continue;
        volume_lineage_detach(r->edits, member, from, VOLUME_COPY__STATE__ABANDONED);
        field_set(&volume_edit_copy(r->edits, member, from)->error, WAS_EMPTY);
        volume_edit_event(r->edits, member, "release", from, to, WAS_EMPTY);
    }
    return true;
}

/* A report is about a second old, and a task can write until it has stopped. */
static void note_late_write(struct review *r, const char *name, struct id node)
{
    const NodeVolume *v = volume_reports_find(r->reports, node, name, NODE_VOLUME__STATE__CURRENT);
    if (v == NULL || v->bytes <= 0)
        return;
    field_set(&volume_edit_copy(r->edits, name, node)->error, "");
    volume_loss_record(r->edits, name, node, (struct id){0}, VOLUME_LOSS_ALL,
                       "a task wrote its first file there while it was joining the others");
}

void empty_copies_review(struct review *r, const struct resource *record)
{
    const VolumeRecord *o = record->o->volume;
    const char *name = record->o->name;
    for (size_t i = 0; i < o->n_copies && o->n_copies > 1; i++) {
        const struct id node = field_id(o->copies[i]->node_id);
        if (o->copies[i]->state == VOLUME_COPY__STATE__ABANDONED &&
            strcmp(o->copies[i]->error, WAS_EMPTY) == 0)
            note_late_write(r, name, node);
        if (strstr(name, VOLUME_NODE_PLACEHOLDER) != NULL || !is_empty_on(r, name, node) ||
            !is_at_rest(r, name, node) || !can_all_go(r, name, node, NULL))
            continue;
        /* Copies with files come first, so that no task has to move twice. */
        for (size_t k = 0; k < 2 * o->n_copies; k++) {
            const struct id to = field_id(o->copies[k % o->n_copies]->node_id);
            if (!id_equal(to, node) && is_empty_on(r, name, to) == (k >= o->n_copies) &&
                try_to_join(r, name, node, to))
                break;
        }
    }
}
