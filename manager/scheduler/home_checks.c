/* home_checks.c - see home_checks.h. */
#include "manager/scheduler/home_checks.h"

#include "common/mem.h"
#include "manager/store/volumes/volume_choice.h"
#include "manager/store/volumes/volume_recovery.h"
#include "manager/store/volumes/volume_standby.h"
#include "manager/store/volumes/volume_wait.h"

/* True, with h->why set, if a node that holds one of its volumes is not ready. */
static bool waits_for_node(struct homing *h)
{
    const struct store *s = h->set->store;
    for (size_t i = 0; i < h->uses.n; i++) {
        const struct node *n = store_node(s, h->homes[i]);
        if (id_is_none(h->homes[i]) ||
            (!volume_node_is_lost(n) && n->o->state == NODE__STATE__READY))
            continue;
        h->why = volume_wait_for_node(s, h->reports, h->task, homing_record(h, i),
                                      h->uses.v[i].name, h->homes[i]);
        return true;
    }
    return false;
}

/* True, with h->why set, if the slot's node has its data only in a standby so far. */
static bool waits_for_promotion(struct homing *h)
{
    for (size_t i = 0; i < h->uses.n; i++) {
        const VolumeCopy *copy = volume_copy_on(homing_record(h, i), h->homes[i]);
        if (copy == NULL || copy->promotes.len == 0)
            continue;
        h->why = volume_standby_wait(h->set->store, h->reports, h->uses.v[i].name, copy);
        return true;
    }
    return false;
}

/* Was the slot's copy deleted, while another node has the volume, such as a restored one? */
static bool has_replacement(const struct homing *h, size_t use)
{
    if (h->uses.v[use].is_shared ||
        !volume_reports_miss_copy(h->reports, h->set->store,
                                  volume_record(h->set->store, h->uses.v[use].name),
                                  h->uses.v[use].name, h->homes[use]))
        return false;
    size_t n;
    const struct id *holders = volume_reports_holders(h->reports, h->uses.v[use].name, &n);
    for (size_t i = 0; i < n; i++)
        if (nodeset_find(h->set, holders[i]) != NULL)
            return true;
    return false;
}

/* A record may name a node whose copy was deleted, or has moved on since the record was backed up.
 * manager/volumes corrects that. */
static bool waits_for_report(const struct homing *h)
{
    const struct store *s = h->set->store;
    for (size_t i = 0; i < h->uses.n; i++) {
        struct id home = h->homes[i];
        if (id_is_none(home))
            continue;
        bool is_due = h->reports_are_due && volume_node_can_move(s, store_node(s, home)) &&
                      volume_reports_of(h->reports, home) == NULL;
        if (is_due || has_replacement(h, i) ||
            !id_is_none(volume_reports_unknown_move(h->reports, s, homing_record(h, i),
                                                    h->uses.v[i].name, home)))
            return true;
    }
    return false;
}

/* True, with h->why set, if the slot's copy is not where a restored record has it. */
static bool waits_for_missing_copy(struct homing *h)
{
    const struct store *s = h->set->store;
    for (size_t i = 0; i < h->uses.n; i++) {
        const char *name = h->uses.v[i].name;
        if (!volume_may_be_elsewhere(s, h->reports, homing_record(h, i), name, h->homes[i]))
            continue;
        h->why =
            volume_wait_for_missing(s, h->reports, h->task, homing_record(h, i), name, h->homes[i]);
        return true;
    }
    return false;
}

/* Is the claim one for a new volume that its first task has yet to create, in place of the
 * superseded copy `v`? Restored state may instead have a first claim on `v` itself. */
static bool is_for_new_volume(const struct store *s, const VolumeRecord *r,
                              const VolumeClaim *claim, const NodeVolume *v)
{
    const struct task *only = store_task(s, field_id(claim->only_task));
    const VolumeCopy *copy = volume_copy_on(r, field_id(claim->node_id));
    bool is_same_copy = copy != NULL && v->lineage != NULL &&
                        id_equal(field_id(copy->lineage), field_id(v->lineage->id)) &&
                        copy->generation <= v->lineage->generation;
    return claim->only_task.len > 0 && !is_same_copy && (only == NULL || !task_has_run(only));
}

/* The agent gives a task an empty volume in place of a superseded copy. True if the slot is bound
 * to one: the node is about to make it current again, or h->why. */
static bool waits_for_superseded(struct homing *h)
{
    const struct store *s = h->set->store;
    for (size_t i = 0; i < h->uses.n; i++) {
        const char *name = h->uses.v[i].name;
        const VolumeRecord *r = homing_record(h, i);
        const VolumeClaim *claim = homing_claim(h, i);
        const NodeVolume *v =
            volume_reports_find(h->reports, h->homes[i], name, NODE_VOLUME__STATE__SUPERSEDED);
        if (v == NULL || claim == NULL)
            continue;
        if (volume_reports_await_revival(h->reports, r, name, h->homes[i]))
            return true;
        if (h->uses.v[i].is_shared || v->bytes == 0 || is_for_new_volume(s, r, claim, v))
            continue;
        CLEANUP(freep) char *advice = volume_choice_advice(s, h->reports, r, name, (struct id){0});
        struct buf why = {0};
        buf_addf(&why,
                 "no suitable node (volume %s has moved from node %s to a node that no "
                 "longer has it, or is not in the swarm); ",
                 name, volume_node_name(s, r, h->homes[i]));
        volume_recovery_caution(s, h->reports, name, h->homes[i], &why);
        buf_adds(&why, advice != NULL ? advice : "see `swarm volume ls`");
        h->why = buf_steal_str(&why);
        return true;
    }
    return false;
}

bool home_checks_hold_back(struct homing *h)
{
    return waits_for_node(h) || waits_for_promotion(h) || waits_for_missing_copy(h) ||
           waits_for_report(h) || waits_for_superseded(h);
}
