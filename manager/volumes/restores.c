/* restores.c - see restores.h. */
#include "manager/volumes/restores.h"

#include "common/mem.h"
#include "manager/store/volumes/volume_restore.h"
#include "manager/store/volumes/volume_standby.h"
#include "proto/node.pb-c.h"

static bool is_part_of(const VolumeCopy *copy, struct id restore)
{
    return volume_is_restoring(copy) && id_equal(field_id(copy->promotes), restore);
}

/* Has the node renamed the download, and does no task run on the replaced data elsewhere? */
static bool is_switched(const struct review *r, const Resource *record, const VolumeCopy *copy)
{
    struct id node = field_id(copy->node_id);
    const NodeVolume *v =
        volume_reports_find(r->reports, node, record->name, NODE_VOLUME__STATE__CURRENT);
    if (copy->state != VOLUME_COPY__STATE__CURRENT || store_node(r->store, node) == NULL)
        return true; /* a person has given up this copy */
    for (size_t i = 0; i < record->volume->n_copies; i++) {
        struct id other = field_id(record->volume->copies[i]->node_id);
        if (record->volume->copies[i]->state == VOLUME_COPY__STATE__ABANDONED &&
            !volume_node_is_lost(store_node(r->store, other)) &&
            volume_has_task_on(r->store, record->name, other))
            return false;
    }
    return v != NULL && id_equal(field_id(v->arrived_by), field_id(copy->promotes));
}

static bool are_all_switched(const struct review *r, struct id restore)
{
    for (const struct resource *at = NULL; (at = volume_next_record(r->store, at)) != NULL;)
        for (size_t i = 0; i < at->o->volume->n_copies; i++)
            if (is_part_of(at->o->volume->copies[i], restore) &&
                !is_switched(r, at->o, at->o->volume->copies[i]))
                return false;
    return true;
}

static void end_restore(struct review *r, struct id restore)
{
    for (const struct resource *at = NULL; (at = volume_next_record(r->store, at)) != NULL;) {
        const VolumeRecord *seen = volume_edits_read(r->edits, at->o->name);
        for (size_t i = 0; i < seen->n_copies; i++) {
            if (!is_part_of(seen->copies[i], restore))
                continue;
            VolumeCopy *copy = volume_edits_write(r->edits, at->o->name)->copies[i];
            field_set_id(&copy->promotes, (struct id){0});
            field_set(&copy->restores_from, "");
        }
    }
}

static void set_old_standbys_aside(const struct review *r, const Resource *record, struct id node,
                                   const struct volumes_ops *ops, void *arg)
{
    const VolumeReport *said = volume_reports_of(r->reports, node);
    if (!volume_reports_are_fresh(r->reports, node) || !said->takes_downloads)
        return; /* an older agent would delete them */
    for (size_t i = 0; i < said->n_standbys; i++) {
        const NodeStandby *old = said->standbys[i];
        bool is_old = old->taken_ns > 0 && strcmp(old->volume, record->name) == 0 &&
                      old->generation < record->volume->restored_generation;
        for (size_t k = 0; is_old && k < said->n_standbys; k++)
            is_old = !id_equal(field_id(said->standbys[k]->id), field_id(old->id)) ||
                     volume_standby_source(r->store, node, said->standbys[k]) == NULL;
        if (!is_old)
            continue;
        VolumeRemoval removal = VOLUME_REMOVAL__INIT;
        removal.request_id = removal.standby = old->id; /* no request waits for the answer */
        removal.volume = old->volume;
        removal.sets_aside = true;
        CLEANUP(buf_done) struct buf packed = {0};
        message_pack(&removal.base, &packed);
        (void)ops->send(arg, node, METHOD__VOLUME_REMOVE, packed.data, packed.len); /* or later */
    }
}

void restores_review(struct review *r, const struct resource *record, const struct volumes_ops *ops,
                     void *arg)
{
    const Resource *o = record->o;
    bool is_under_way = false;
    if (o->volume->restored_generation == 0)
        return;
    for (size_t i = 0; i < o->volume->n_copies; i++) {
        const VolumeCopy *copy = o->volume->copies[i];
        if (!volume_is_restoring(copy))
            continue;
        is_under_way = r->depends_on_tasks = true;
        if (is_switched(r, o, copy) && are_all_switched(r, field_id(copy->promotes)))
            end_restore(r, field_id(copy->promotes));
    }
    size_t n = 0;
    const struct id *holders = volume_reports_standby_holders(r->reports, o->name, &n);
    for (size_t i = 0; i < n && !is_under_way; i++)
        set_old_standbys_aside(r, o, holders[i], ops, arg);
}
