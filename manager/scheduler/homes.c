/* homes.c - see homes.h. */
#include "manager/scheduler/homes.h"

#include <inttypes.h>

#include "common/mem.h"
#include "manager/scheduler/evacuate.h"
#include "manager/scheduler/first_claim.h"
#include "manager/store/rules/rollout.h"
#include "manager/store/rules/succession.h"
#include "manager/store/volumes/volume_choice.h"
#include "manager/store/volumes/volume_group.h"
#include "manager/store/volumes/volume_lineage.h"
#include "manager/store/volumes/volume_recovery.h"
#include "manager/store/volumes/volume_wait.h"

#define RIVALS_NAMED_MAX 8u /* in one message */

static const char *service_name(const struct homing *h)
{
    return h->svc->o->spec->name;
}

static const VolumeRecord *record_of(const struct homing *h, size_t use)
{
    return volume_edits_read(h->edits, h->uses.v[use].name);
}

static const VolumeClaim *claim_of(const struct homing *h, size_t use)
{
    return volume_claim_of(record_of(h, use), service_name(h), h->task->slot);
}

static bool may_claim(const struct homing *h, size_t use)
{
    const VolumeRecord *r = record_of(h, use);
    return r == NULL || r->n_claims * h->uses.n < VOLUME_CLAIMS_MAX || claim_of(h, use) != NULL;
}

/* ---- slots that are not bound */

/* A node may create the volume before it rejects the task. */
static bool is_left_by_rejection(const struct homing *h, size_t use, struct id node)
{
    const struct store *s = h->set->store;
    for (const struct task *t = store_slot_tasks(s, h->svc, h->task->slot);
         t != NULL && first_claim_was_dropped(claim_of(h, use)); t = store_next_of_slot(s, t))
        if (t->state == TASK_STATE__REJECTED && id_equal(t->node_id, node))
            return true;
    return false;
}

static bool has_data(const struct homing *h, size_t use, struct id node)
{
    const VolumeCopy *copy = volume_copy_on(record_of(h, use), node);
    if (copy != NULL)
        return copy->state == VOLUME_COPY__STATE__CURRENT;
    const NodeVolume *v =
        volume_reports_find(h->reports, node, h->uses.v[use].name, NODE_VOLUME__STATE__CURRENT);
    return v != NULL && v->kind == NODE_VOLUME__KIND__DIRECTORY &&
           !volume_is_arriving_at(record_of(h, use), node) && !is_left_by_rejection(h, use, node);
}

static bool has_other_slot(const struct homing *h, size_t use, struct id node)
{
    const VolumeRecord *r = record_of(h, use);
    for (size_t i = volume_claim_position(r, service_name(h), 0);
         r != NULL && i < r->n_claims && strcmp(r->claims[i]->service, service_name(h)) == 0; i++)
        if (r->claims[i]->slot != h->task->slot && volume_claim_binds_to(r->claims[i], node))
            return true;
    return false;
}

/* Is existing data reason enough for the slot to wait for its node? */
static bool needs_existing(const struct homing *h, size_t use)
{
    const VolumeClaim *claim = claim_of(h, use);
    bool cannot_be_released = !store_has_level(h->set->store, STORE_LEVEL_VOLUMES) &&
                              volume_failover_ns(h->svc) != VOLUME_FAILOVER_NEVER;
    return !h->uses.v[use].is_shared && !cannot_be_released &&
           (claim == NULL || !claim->is_released || first_claim_was_dropped(claim));
}

/* Was a slot last bound to the node's copy, such as one of a service that has been removed? */
static bool was_used_last(const struct homing *h, size_t use, struct id node)
{
    const VolumeRecord *r = record_of(h, use);
    for (size_t i = 0; r != NULL && i < r->n_claims; i++)
        if (volume_claim_binds_to(r->claims[i], node))
            return !volume_reports_rule_out(h->reports, node, h->uses.v[use].name);
    return false;
}

/* Also if its size is not measured yet, or its node has not reported. */
static bool has_files(const struct homing *h, size_t use, struct id node)
{
    const char *name = h->uses.v[use].name;
    const NodeVolume *v = volume_reports_find(h->reports, node, name, NODE_VOLUME__STATE__CURRENT);
    return v != NULL ? v->bytes != 0 : volume_reports_of(h->reports, node) == NULL;
}

/* A released slot no longer waits for its own copy, nor for a node that is down. */
static bool has_wanted_files(const struct homing *h, size_t use, struct id node)
{
    const VolumeClaim *claim = claim_of(h, use);
    bool is_given_up =
        !needs_existing(h, use) && (volume_node_is_lost(store_node(h->set->store, node)) ||
                                    (claim != NULL && id_equal(field_id(claim->node_id), node)));
    return !is_given_up && has_files(h, use, node);
}

/* Keeps the nodes of which `holds` is true, unless that is none. */
static void prefer(const struct homing *h, size_t use, struct node_list *nodes,
                   bool (*holds)(const struct homing *h, size_t use, struct id node))
{
    size_t kept = 0;
    for (size_t i = 0; i < nodes->n; i++)
        if (holds(h, use, nodes->v[i]))
            nodes->v[kept++] = nodes->v[i];
    nodes->n = kept > 0 ? kept : nodes->n;
}

static int compare_ids(const void *a, const void *b)
{
    return id_compare(*(const struct id *)a, *(const struct id *)b);
}

/* The nodes that the volume's record or their own reports name, each once, by id. */
static struct node_list possible_holders(const struct homing *h, size_t use)
{
    const VolumeRecord *r = record_of(h, use);
    size_t n_reported, n_copies = r != NULL ? r->n_copies : 0;
    const struct id *reported =
        volume_reports_holders(h->reports, h->uses.v[use].name, &n_reported);
    struct node_list l = {.v = xcalloc(n_reported + n_copies + 1, sizeof(*l.v))};
    for (size_t i = 0; i < n_reported; i++)
        l.v[l.n++] = reported[i];
    for (size_t i = 0; i < n_copies; i++) {
        struct id node = field_id(r->copies[i]->node_id);
        if (bsearch(&node, l.v, n_reported, sizeof(*l.v), compare_ids) == NULL)
            l.v[l.n++] = node;
    }
    if (l.n > n_reported)
        qsort(l.v, l.n, sizeof(*l.v), compare_ids);
    store_add_visits(h->set->store, l.n);
    return l;
}

/* The nodes that meet the task's constraints and have the volume. Replicas that share the name
 * still spread. Copies that a service uses come first, then those that one used last, then the
 * others; among equals those with files, and of these the service's own. */
static struct node_list holders_of(const struct homing *h, size_t use)
{
    const struct store *s = h->set->store;
    const struct volume_use *u = &h->uses.v[use];
    struct node_list used = {0}, unused = {0};
    CLEANUP(node_list_done) struct node_list possible = possible_holders(h, use);
    for (size_t i = 0; i < possible.n; i++) {
        const struct node_view *v = nodeset_find(h->set, possible.v[i]);
        if (v == NULL || (u->is_shared && node_view_wanted(v, h->svc->id, 0) > 0) ||
            v->node->o->left || !has_data(h, use, v->id) ||
            (u->is_shared && has_other_slot(h, use, v->id)) ||
            !volume_node_suits(store_node(s, v->id), h->task->spec->spec))
            continue;
        node_list_add(volume_is_used_on(s, u->name, record_of(h, use), v->id) ? &used : &unused,
                      v->id);
    }
    if (used.n == 0 && needs_existing(h, use))
        prefer(h, use, &unused, was_used_last);
    bool takes_all = used.n == 0 || u->is_shared;
    for (size_t i = 0; i < unused.n && takes_all; i++)
        node_list_add(&used, unused.v[i]);
    if (!u->is_shared) {
        prefer(h, use, &used, has_wanted_files);
        prefer(h, use, &used, has_other_slot);
    }
    node_list_done(&unused);
    return used;
}

/* Would the slot's claim on the node stand for no data, if its task were rejected? */
static bool is_first_on(const struct homing *h, size_t use, struct id node)
{
    return h->uses.v[use].is_shared || !has_data(h, use, node) ||
           first_claims_only(h->set->store, record_of(h, use), node);
}

static void bind_to(struct homing *h, size_t use, struct id node, bool is_first)
{
    VolumeClaim *new =
        volume_edit_claim(h->edits, h->uses.v[use].name, service_name(h), h->task->slot, node);
    if (is_first)
        field_set_id(&new->only_task, h->task->id);
    if (is_first && h->uses.v[use].is_written && !h->uses.v[use].is_shared)
        first_claims_follow_writer(h->edits, h->reports, h->uses.v[use].name, node);
}

/* Users whose tasks are rejected in turn would keep each other on the node for ever. */
static bool waits_for_other_user(struct homing *h, size_t use, struct id node)
{
    const struct task *t = first_claim_was_dropped(claim_of(h, use))
                               ? first_claim_undecided(h->set->store, record_of(h, use), node)
                               : NULL;
    if (t == NULL || volume_node_is_lost(store_node(h->set->store, node)))
        return false;
    h->awaits_start = true;
    h->why = xasprintf("waiting for task %s, which also uses volume %s, to start", id_text(t->id).s,
                       h->uses.v[use].name);
    return true;
}

/* True, with h->why set, if several of the holders have files and nothing ranks them. */
static bool waits_among_rivals(struct homing *h, size_t use, const struct node_list *holders)
{
    const struct store *s = h->set->store;
    const struct volume_use *u = &h->uses.v[use];
    bool follows_writer = !u->is_written && !needs_existing(h, use); /* volume_group_leaves() */
    if (holders->n < 2 || follows_writer || !has_wanted_files(h, use, holders->v[0]) ||
        has_other_slot(h, use, holders->v[0]) || volume_is_per_node(s, u->name))
        return false;
    CLEANUP(buf_done) struct buf nodes = {0};
    for (size_t i = 0; i < holders->n && i < RIVALS_NAMED_MAX; i++)
        buf_addf(&nodes, "%s%s", i > 0 ? ", " : "", volume_node_name(s, NULL, holders->v[i]));
    h->why =
        xasprintf("no suitable node (volume %s has files on %zu nodes, and " VOLUME_UNRANKED_WORDS
                  ": %s); compare them with `swarm volume ls`, then run: swarm "
                  "volume release --to NODE %s",
                  u->name, holders->n, buf_str(&nodes), u->name);
    return true;
}

/* Has a node a superseded copy with files, while the node that it moved to is silent or gone? */
static bool has_moved_out_of_reach(const struct homing *h, const char *name)
{
    size_t n;
    const struct id *holders = volume_reports_former_holders(h->reports, name, &n);
    for (size_t i = 0; i < n; i++) {
        const NodeVolume *v =
            volume_reports_find(h->reports, holders[i], name, NODE_VOLUME__STATE__SUPERSEDED);
        if (v != NULL && v->bytes != 0 &&
            !volume_reports_rule_out(h->reports, field_id(v->moved_to), name))
            return true;
    }
    return false;
}

/* True, with h->why set, if the task would start empty although an older copy has files, and no
 * copy has taken its place. */
static bool waits_among_older(struct homing *h, size_t use, const struct node_list *holders)
{
    const struct store *s = h->set->store;
    const VolumeRecord *r = record_of(h, use);
    if (!needs_existing(h, use) || first_claim_was_dropped(claim_of(h, use)) ||
        (holders->n > 0 && has_files(h, use, holders->v[0])))
        return false;
    const char *name = h->uses.v[use].name;
    bool has_one = has_moved_out_of_reach(h, name);
    for (size_t i = 0; r != NULL && i < r->n_copies; i++) {
        struct id node = field_id(r->copies[i]->node_id);
        if (store_node(s, node) == NULL)
            continue;
        if (r->copies[i]->state != VOLUME_COPY__STATE__ABANDONED)
            return false;
        has_one = has_one || has_files(h, use, node);
    }
    CLEANUP(freep)
    char *advice = has_one ? volume_choice_advice(s, h->reports, r, name, (struct id){0}) : NULL;
    if (advice == NULL)
        return false;
    struct buf why = {0};
    buf_addf(&why, "no suitable node (volume %s has no current copy); ", name);
    volume_recovery_caution(s, h->reports, name, (struct id){0}, &why);
    buf_adds(&why, advice);
    h->why = buf_steal_str(&why);
    return true;
}

/* Sets h->homes[use] if one node has the volume's data. False: the task waits, with h->why. */
static bool find_existing(struct homing *h, size_t use)
{
    CLEANUP(node_list_done) struct node_list holders = holders_of(h, use);
    if (store_has_level(h->set->store, STORE_LEVEL_VOLUMES) && !h->uses.v[use].is_per_node &&
        (waits_among_rivals(h, use, &holders) || waits_among_older(h, use, &holders)))
        return false;
    if (holders.n != 1 || !needs_existing(h, use))
        return true;
    h->homes[use] = holders.v[0];
    return !waits_for_other_user(h, use, holders.v[0]);
}

/* Sets h->homes. False: a node that has not reported yet may have the volume or a later copy of it,
 * or h->why. */
static bool find_homes(struct homing *h)
{
    for (size_t i = 0; i < h->uses.n; i++) {
        const char *name = h->uses.v[i].name;
        if (!h->uses.v[i].is_shared && h->reports_are_due)
            return false;
        if (!h->uses.v[i].is_shared || record_of(h, i) == NULL)
            (void)volume_lineage_learn(h->edits, h->reports, name);
        h->homes[i] = volume_home(h->set->store, record_of(h, i), h->svc, h->task->slot, name);
        if (id_is_none(h->homes[i]) && (claim_of(h, i) != NULL || !h->uses.v[i].is_shared))
            first_claims_drop_rejected(h->edits, name);
    }
    for (size_t i = 0; i < h->uses.n; i++) {
        bool is_new = id_is_none(h->homes[i]);
        if (is_new && claim_of(h, i) == NULL && h->reports_are_due)
            return false;
        if (is_new && !h->uses.v[i].is_shared && !find_existing(h, i))
            return false;
        const VolumeClaim *claim = claim_of(h, i);
        if (!id_is_none(h->homes[i]) && may_claim(h, i) &&
            (claim == NULL || !volume_claim_binds_to(claim, h->homes[i])))
            bind_to(h, i, h->homes[i], is_new && is_first_on(h, i, h->homes[i]));
    }
    return true;
}

/* Why the task may not use the node for a volume that it is not bound by; NULL: it may. */
static char *why_barred(const struct homing *h, size_t use, struct id node)
{
    const VolumeRecord *r = record_of(h, use);
    const VolumeCopy *copy = volume_copy_on(r, node);
    const char *name = h->uses.v[use].name, *host = volume_node_name(h->set->store, r, node);
    if (volume_is_arriving_at(r, node) || (copy != NULL && copy->move != NULL))
        return xasprintf("node %s takes part in a move of volume %s", host, name);
    if (copy != NULL && copy->state == VOLUME_COPY__STATE__ABANDONED && !h->uses.v[use].is_shared)
        return xasprintf("node %s has an outdated copy of volume %s: bring the current one there "
                         "with `swarm volume move %s %s`, or use the outdated one with `swarm "
                         "volume release --to %s %s`",
                         host, name, name, host, host, name);
    return NULL;
}

static void bar(const struct homing *h, size_t use, struct id node, struct node_list *barred,
                char **first_why)
{
    CLEANUP(freep) char *why = why_barred(h, use, node);
    const struct node_view *v = nodeset_find(h->set, node);
    if (why == NULL || v == NULL)
        return;
    node_list_add(barred, node);
    if (*first_why == NULL && filter_first_refusal(v, h->wish) == FILTERS)
        *first_why = STEAL(why);
}

static struct node_list barred_nodes(const struct homing *h, char **ret_why)
{
    struct node_list barred = {0};
    for (size_t i = 0; i < h->uses.n; i++) {
        const VolumeRecord *r = record_of(h, i);
        for (size_t k = 0; r != NULL && k < r->n_copies; k++) {
            const VolumeCopy *copy = r->copies[k];
            if (copy->move != NULL || copy->state != VOLUME_COPY__STATE__CURRENT)
                bar(h, i, field_id(copy->node_id), &barred, ret_why);
            if (copy->move != NULL)
                bar(h, i, field_id(copy->move->target), &barred, ret_why);
        }
    }
    return barred;
}

static struct node_view *place_within(struct homing *h, struct volume_nodes nodes, struct id only)
{
    free(STEAL(h->why));
    h->wish->volume_nodes = nodes;
    struct node_view *v = h->place(h->arg, only, &h->why);
    h->wish->volume_nodes = (struct volume_nodes){0};
    return v;
}

static void append_reason(struct homing *h, const char *reason)
{
    CLEANUP(freep) char *before = h->why;
    h->why = xasprintf("%s; %s", before != NULL ? before : "no suitable node", reason);
}

static struct node_view *place_unbound(struct homing *h)
{
    CLEANUP(freep) char *barred_why = NULL;
    CLEANUP(node_list_done) struct node_list barred = barred_nodes(h, &barred_why);
    for (size_t i = 0; i < h->uses.n; i++) {
        CLEANUP(node_list_done) struct node_list holders = holders_of(h, i);
        CLEANUP(node_list_done) struct node_list open = {0};
        for (size_t k = 0; k < holders.n; k++)
            if (!node_list_has(&barred, holders.v[k]))
                node_list_add(&open, holders.v[k]);
        const char *name = h->uses.v[i].name;
        struct node_view *v =
            open.n > 0 ? place_within(h, (struct volume_nodes){.only = &open, .volume = name},
                                      (struct id){0})
                       : NULL;
        if (v != NULL)
            return v;
        if (holders.n > 0 && needs_existing(h, i)) {
            CLEANUP(freep)
            char *reason = xasprintf("make room on a node that has volume %s, or run: swarm volume "
                                     "move --from NODE %s TARGET",
                                     name, name);
            append_reason(h, barred_why != NULL ? barred_why : reason);
            return NULL;
        }
    }
    struct node_view *v = place_within(
        h, (struct volume_nodes){.barred = barred.n > 0 ? &barred : NULL}, (struct id){0});
    if (v == NULL && barred_why != NULL)
        append_reason(h, barred_why);
    return v;
}

/* ---- slots that are bound */

/* Unless the service starts first, two of its tasks never write to one volume at once. The
 * orchestrator holds back a successor that it knows to have a predecessor; this is for the rest.
 * A task that only reads may be serving until this one runs, so it is not waited for. */
static const struct task *task_in_the_way(const struct homing *h, struct id home)
{
    const struct store *s = h->set->store;
    if (rollout_may_start_first(h->svc->o))
        return NULL;
    for (const struct task *t = store_slot_tasks(s, h->svc, h->task->slot);
         t != NULL && !task_is_held(h->task); t = store_next_of_slot(s, t))
        if (task_state_holds_resources(task_state(t)) && task_writes_to_mount(t) &&
            !volume_node_is_lost(store_node(s, t->node_id)))
            return t;
    for (const struct task *t = id_is_none(home) ? NULL : store_tasks_on(s, home); t != NULL;
         t = store_next_of_node(s, t)) {
        if (t->desired != TASK_STATE__REMOVE || !task_state_holds_resources(task_state(t)))
            continue;
        for (size_t i = 0; i < h->uses.n; i++)
            if (task_uses_volume(s, t, h->uses.v[i].name))
                return t;
    }
    return NULL;
}

static bool waits_for_task(struct homing *h, struct id home)
{
    const struct task *t = task_in_the_way(h, home);
    if (t == NULL)
        return false;
    free(h->why);
    h->why = xasprintf("waiting for task %s to stop using its volumes", id_text(t->id).s);
    return true;
}

/* May it go without the node's copies, because another replica goes on using all of them? */
static bool leaves_nothing_behind(const struct homing *h)
{
    for (size_t i = 0; i < h->uses.n; i++)
        if (!id_is_none(h->homes[i]) &&
            (!h->uses.v[i].is_shared || !has_other_slot(h, i, h->homes[i])))
            return false;
    return true;
}

static struct node_view *place_at_home(struct homing *h, size_t use)
{
    struct id home = h->homes[use];
    const char *name = h->uses.v[use].name;
    for (size_t i = 0; i < h->uses.n && h->why == NULL; i++)
        if (id_is_none(h->homes[i]) || volume_is_arriving_at(record_of(h, i), home))
            h->why = why_barred(h, i, home);
    if (h->why != NULL || waits_for_task(h, home))
        return NULL;
    const struct node_list only = {.v = &home, .n = 1};
    struct node_view *v =
        place_within(h, (struct volume_nodes){.only = &only, .volume = name}, home);
    if (v != NULL)
        return v;
    if (leaves_nothing_behind(h))
        return place_unbound(h);
    const struct node_view *there = nodeset_find(h->set, home);
    CLEANUP(buf_done) struct buf figures = {0};
    filter_explain(there, h->wish, &figures);
    CLEANUP(freep) char *refusal = h->why;
    h->why = xasprintf("no suitable node (%s); volume %s is on node %s: %s; make room there, or "
                       "run: swarm volume move %s NODE",
                       refusal, name, node_view_name(there), buf_str(&figures), name);
    return NULL;
}

/* True, with h->why set, if a node that holds one of its volumes is not ready. */
static bool waits_for_node(struct homing *h)
{
    const struct store *s = h->set->store;
    for (size_t i = 0; i < h->uses.n; i++) {
        const struct node *n = store_node(s, h->homes[i]);
        if (id_is_none(h->homes[i]) ||
            (!volume_node_is_lost(n) && n->o->state == NODE__STATE__READY))
            continue;
        h->why = volume_wait_for_node(s, h->reports, h->task, record_of(h, i), h->uses.v[i].name,
                                      h->homes[i]);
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
            !id_is_none(volume_reports_unknown_move(h->reports, s, record_of(h, i),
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
        if (!volume_may_be_elsewhere(s, h->reports, record_of(h, i), name, h->homes[i]))
            continue;
        h->why =
            volume_wait_for_missing(s, h->reports, h->task, record_of(h, i), name, h->homes[i]);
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
        const VolumeRecord *r = record_of(h, i);
        const VolumeClaim *claim = claim_of(h, i);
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

/* ---- claims */

static void abandon_released_copy(struct homing *h, size_t use, struct id from, struct id to)
{
    const struct volume_use *u = &h->uses.v[use];
    const VolumeCopy *copy = volume_copy_on(record_of(h, use), from);
    if (u->is_shared || u->is_per_node || !u->is_written || copy == NULL ||
        copy->state != VOLUME_COPY__STATE__CURRENT ||
        volume_is_wanted_on(h->set->store, u->name, record_of(h, use), from))
        return;
    if (copy->move != NULL)
        volume_edit_abort(h->edits, field_id(copy->move->group), "the volume was released");
    volume_edit_copy(h->edits, u->name, from)->state = VOLUME_COPY__STATE__ABANDONED;
    volume_lineage_succeed_empty(h->edits, u->name, from, to);
}

/* The node that was to take over from an abandoned copy has rejected the task: `to` takes over. */
static void replace_successor(struct homing *h, size_t use, struct id to)
{
    const VolumeRecord *r = record_of(h, use);
    for (size_t i = 0; i < r->n_copies; i++) {
        const VolumeCopy *copy = r->copies[i];
        const VolumeCopy *heir = volume_copy_on(r, field_id(copy->successor));
        if (copy->state == VOLUME_COPY__STATE__ABANDONED && copy->successor.len > 0 &&
            (heir == NULL || (heir->generation == 0 && heir == volume_copy_on(r, to))))
            volume_lineage_succeed_empty(h->edits, h->uses.v[use].name, field_id(copy->node_id),
                                         to);
    }
}

static void claim(struct homing *h, size_t use, struct id node)
{
    const struct volume_use *u = &h->uses.v[use];
    const VolumeClaim *old = claim_of(h, use);
    volume_edits_require(h->edits, u->name);
    if (!may_claim(h, use) ||
        (old != NULL && volume_claim_binds_to(old, node) && old->only_task.len == 0 &&
         volume_copy_on(record_of(h, use), node)->state != VOLUME_COPY__STATE__ABANDONED))
        return;
    struct id from = old != NULL && old->is_released ? field_id(old->node_id) : (struct id){0};
    bool is_first = id_is_none(h->homes[use])
                        ? is_first_on(h, use, node)
                        : old != NULL && id_equal(field_id(old->only_task), h->task->id);
    bool was_dropped = first_claim_was_dropped(old);
    bind_to(h, use, node, is_first);
    if (volume_copy_on(record_of(h, use), node)->state == VOLUME_COPY__STATE__ABANDONED)
        volume_lineage_detach(h->edits, u->name, node, VOLUME_COPY__STATE__CURRENT);
    if (!id_is_none(from) && !id_equal(from, node))
        abandon_released_copy(h, use, from, node);
    else if (was_dropped && !u->is_shared)
        replace_successor(h, use, node);
}

static struct node_view *decide(struct homing *h)
{
    if (!find_homes(h) || evacuate_follow(h) || waits_for_node(h) || waits_for_missing_copy(h) ||
        waits_for_report(h) || waits_for_superseded(h))
        return NULL;
    if (evacuate_is_needed(h) && evacuate_start(h))
        return NULL;
    for (size_t i = 0; i < h->uses.n; i++)
        if (!id_is_none(h->homes[i]))
            return place_at_home(h, i);
    if (waits_for_task(h, (struct id){0}))
        return NULL;
    struct node_view *v = place_unbound(h);
    if (v == NULL || !waits_for_task(h, v->id))
        return v;
    nodeset_unplace(v, h->wish->spec);
    h->has_moved = true;
    return NULL;
}

struct node_view *homes_place(struct homing *h)
{
    h->svc = store_task_service(h->set->store, h->task);
    h->uses = volume_uses_of(h->set->store, h->task);
    h->homes = xcalloc(h->uses.n + 1, sizeof(*h->homes));
    struct node_view *v = h->uses.n > 0 ? decide(h) : h->place(h->arg, (struct id){0}, &h->why);
    for (size_t i = 0; i < h->uses.n && v != NULL; i++)
        claim(h, i, v->id);
    free(STEAL(h->homes));
    volume_uses_done(&h->uses);
    return v;
}

struct id homes_of_task(const struct store *s, const struct task *t, char **ret_volume)
{
    CLEANUP(volume_uses_done) struct volume_uses uses = volume_uses_of(s, t);
    *ret_volume = NULL;
    for (size_t i = 0; i < uses.n; i++) {
        const char *name = uses.v[i].name;
        struct id home =
            volume_home(s, volume_record(s, name), store_task_service(s, t), t->slot, name);
        if (!id_is_none(home)) {
            *ret_volume = STEAL(uses.v[i].name);
            return home;
        }
    }
    return (struct id){0};
}
