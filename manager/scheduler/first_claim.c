/* first_claim.c - see first_claim.h. */
#include "manager/scheduler/first_claim.h"

static const struct task *only_task(const struct store *s, const VolumeClaim *claim)
{
    return claim->is_released ? NULL : store_task(s, field_id(claim->only_task));
}

bool first_claims_only(const struct store *s, const VolumeRecord *r, struct id node)
{
    bool has_one = false;
    for (size_t i = 0; r != NULL && i < r->n_claims; i++) {
        if (!id_equal(field_id(r->claims[i]->node_id), node))
            continue;
        const struct task *t = only_task(s, r->claims[i]);
        if (t == NULL || (t->state >= TASK_STATE__STARTING && t->state != TASK_STATE__REJECTED))
            return false;
        has_one = true;
    }
    return has_one;
}

const struct task *first_claim_undecided(const struct store *s, const VolumeRecord *r,
                                         struct id node)
{
    if (!first_claims_only(s, r, node))
        return NULL;
    for (size_t i = 0; i < r->n_claims; i++) {
        const struct task *t = only_task(s, r->claims[i]);
        if (t != NULL && id_equal(t->node_id, node) && t->state < TASK_STATE__READY)
            return t;
    }
    return NULL;
}

static bool is_claimed(const VolumeRecord *r, struct id node)
{
    for (size_t i = 0; i < r->n_claims; i++)
        if (id_equal(field_id(r->claims[i]->node_id), node))
            return true;
    return false;
}

/* The claims stay: without one, a slot's history would bind it to a node that it was released from.
 */
void first_claims_drop_rejected(struct volume_edits *e, const char *name)
{
    const VolumeRecord *seen = volume_edits_read(e, name);
    for (size_t i = 0; seen != NULL && i < seen->n_claims; i++) {
        const struct task *t = only_task(e->store, seen->claims[i]);
        if (t == NULL || t->state != TASK_STATE__REJECTED)
            continue;
        VolumeRecord *r = volume_edits_write(e, name);
        seen = r;
        struct id node = field_id(r->claims[i]->node_id);
        r->claims[i]->is_released = true;
        field_set_id(&r->claims[i]->node_id, (struct id){0});
        const VolumeCopy *copy = volume_copy_on(r, node);
        if (copy != NULL && copy->state == VOLUME_COPY__STATE__CURRENT && copy->move == NULL &&
            !is_claimed(r, node))
            volume_edit_remove_copy(e, name, node);
    }
}

bool first_claim_was_dropped(const VolumeClaim *claim)
{
    return claim != NULL && claim->is_released && claim->only_task.len > 0 &&
           id_is_none(field_id(claim->node_id));
}
