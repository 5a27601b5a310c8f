/* update_count.c - what each cell adds to the counts that an update decides by; see update.h. */
#include <string.h>
#include <sys/param.h>

#include "common/mem.h"
#include "manager/orchestrator/decisions/handover.h"
#include "manager/orchestrator/decisions/reaper.h"
#include "manager/orchestrator/decisions/restart.h"
#include "manager/orchestrator/decisions/update.h"
#include "manager/orchestrator/decisions/update_status.h"
#include "manager/rules/host_fault.h"
#include "manager/rules/node_status.h"
#include "manager/rules/request_drain.h"
#include "manager/rules/rollout.h"
#include "manager/rules/serving_status.h"
#include "manager/rules/succession.h"
#include "manager/store/change/renewal.h"
#include "manager/store/member.h"
#include "manager/store/slot_address.h"
#include "manager/volumes/state/volume_record.h"
#include "model/api/task_cause.h"
#include "model/task_state.h"

#define STOP_GRACE_NS (INT64_C(10) * 1000000000) /* Docker's default */

int64_t update_stop_grace_ns(const struct task *t)
{
    const ContainerSpec *c = t->spec->spec->container;
    return c != NULL && c->has_stop_grace_period ? update_bounded_ns(c->stop_grace_period_ns)
                                                 : STOP_GRACE_NS;
}

void update_init(struct update *u, const struct service *svc)
{
    *u = (struct update){.svc = svc};
}

void update_done(struct update *u)
{
    free(u->outdated);
    free(u->replaceable);
    *u = (struct update){0};
}

/* A task that this update made. */
static bool is_made_by_it(const struct service *svc, const struct task *t)
{
    const UpdateStatus *status = svc->o->update_status;
    return t->spec == svc->spec && (status == NULL || t->created_at_ns >= status->started_at_ns);
}

/* A server that ends with 0 has failed as well: it is meant to be there. */
static bool has_failed(const struct task *t)
{
    if (t->state == TASK_STATE__COMPLETE)
        return restart_decide(t, t->spec->spec).allowed && !restart_ends_period(t);
    return t->state == TASK_STATE__FAILED || t->state == TASK_STATE__REJECTED;
}

const struct task *update_failed_in(const struct cell *cell)
{
    const UpdateStatus *status = cell->svc->o->update_status;
    for (size_t i = cell->n; i-- > 0;) {
        const struct task *t = cell->tasks[i];
        if (is_made_by_it(cell->svc, t) && has_failed(t) && !task_ended_by_host_fault(t) &&
            (status == NULL || t->status_at_ns >= status->resumed_at_ns))
            return t;
    }
    return NULL;
}

static bool has_come_up(const struct task *t)
{
    return task_is_ready(t) || restart_ends_period(t);
}

/* The record before `t` in its cell, or NULL. */
static const struct task *task_before(const struct cell *cell, const struct task *t)
{
    for (size_t i = 1; i < cell->n; i++)
        if (cell->tasks[i] == t)
            return cell->tasks[i - 1];
    return NULL;
}

/* Does the cell's new task `t` follow one of another spec, with only crashes in between? If the
 * history limit has left nothing but crashes, it may. A task that was stopped in between may not
 * have come up either: that counts after a later spec, such as that of the failed update. */
static bool refills_cell(const struct cell *cell, const struct task *t)
{
    bool has_only_crashes = true;
    const struct task *before = task_before(cell, t);
    while (before != NULL && before->spec == t->spec && !restart_ends_period(before)) {
        has_only_crashes &= has_failed(before);
        if (before == cell->tasks[0])
            return has_only_crashes && before->attempt > 0;
        before = task_before(cell, before);
    }
    return before != NULL && !restart_ends_period(before) &&
           (has_only_crashes || before->spec->version > t->spec->version);
}

/* `t`: counted_task(). */
static bool is_busy(struct deciding *d, const struct update *u, const struct cell_view *v,
                    const struct task *t)
{
    if (v->acted || v->incoming != NULL)
        return true;
    if (v->live == NULL)
        return false;
    bool is_ours = is_made_by_it(u->svc, t);
    if (!has_come_up(t)) /* what did not run before holds up no rollback */
        return is_ours || !status_is_rollback(u->svc);
    if (!is_ours)
        return false;
    int64_t free_at_ns = t->status_at_ns + update_delay_ns(u->svc);
    if (free_at_ns <= d->now_ns)
        return false;
    deciding_wake_at(d, free_at_ns);
    return true;
}

/* Cells that serve nobody are replaced first: they are missing already. Not one whose task of a
 * proven spec has no room, for its successor would hold up all others. */
static bool goes_first(const struct service *svc, const struct task *t)
{
    const ServiceSpec *previous = svc->o->previous_spec;
    if (task_has_no_room(t))
        return status_is_rollback(svc) || svc->o->proven_spec != NULL || previous == NULL ||
               !renewal_keeps_tasks(t->spec->spec, previous->task);
    return !task_is_ready(t) && !task_is_primary(t);
}

/* A member whose node was removed may start empty at any moment, and the new spec may tell it how
 * to join. One whose data can return keeps the proven spec until the others have tried the new. */
static bool restarts_empty(const struct deciding *d, const struct cell *cell, const struct task *t)
{
    if (!task_has_no_room(t) || !spec_has_members(cell->svc->o->spec) ||
        rollout_step(cell->svc->o) != NULL)
        return false;
    while (t != NULL && id_is_none(t->node_id))
        t = task_before(cell, t);
    return t != NULL && store_node(d->store, t->node_id) == NULL;
}

/* Its successor may need room that other old tasks have to give up. Or it is the primary, which
 * then hands over only once, and to a member that has the new spec. */
static bool goes_last(const struct deciding *d, const struct service *svc, const struct task *t)
{
    return t->state < TASK_STATE__ASSIGNED || task_is_primary(t) ||
           node_fit(store_node(d->store, t->node_id), svc->spec->spec) != NODE_FITS;
}

static void add_outdated(const struct deciding *d, struct update *u, const struct cell *cell,
                         const struct task *t)
{
    bool first = goes_first(u->svc, t) || restarts_empty(d, cell, t);
    bool last = !first && goes_last(d, u->svc, t);
    u->outdated = xgrow(u->outdated, u->n_outdated, &u->cap_outdated, sizeof(*u->outdated));
    /* Each later group makes room by moving its head to its end. */
    size_t at = u->n_outdated++;
    if (!last && u->n_last > 0) {
        u->outdated[at] = u->outdated[at - u->n_last];
        at -= u->n_last;
    }
    if (first && at > u->n_first) {
        u->outdated[at] = u->outdated[u->n_first];
        at = u->n_first;
    }
    u->outdated[at] = cell->key;
    u->n_first += first;
    u->n_last += last;
}

static bool is_late(const struct task *t)
{
    return t->state < TASK_STATE__RUNNING || (t->state == TASK_STATE__RUNNING && !task_is_ready(t));
}

static void count_new(struct update *u, const struct task *t)
{
    u->begun++;
    u->running += has_come_up(t);
    u->has_primary |= task_is_primary(t) && task_is_ready(t);
    u->on_trial += task_is_live(t);
    if (task_is_live(t) && task_has_no_room(t))
        u->unplaced = t->id;
    if (is_late(t))
        u->late = t->id;
    /* A node whose clock is slow must not shorten the monitor time. */
    const int64_t since_ns = MAX(t->status_at_ns, t->updated_at_ns - SECOND_NS);
    if (has_come_up(t) && (u->first_since_ns == 0 || since_ns < u->first_since_ns))
        u->first_since_ns = since_ns;
    if (is_made_by_it(u->svc, t) && since_ns > u->running_since_ns)
        u->running_since_ns = since_ns;
}

/* The cell's new task does not run yet, and may not before the old ones have stopped. */
static void count_stops(struct update *u, const struct cell *cell)
{
    for (size_t i = 0; i < cell->n; i++) {
        const struct task *t = cell->tasks[i];
        if (t->spec == u->svc->spec || t->desired < TASK_STATE__SHUTDOWN)
            continue;
        int64_t grace_ns =
            update_stop_grace_ns(t) + update_bounded_ns(request_drain_ms_max(u->svc, t) * 1000000);
        if (task_state_holds_resources(task_state(t)) && grace_ns > u->stop_grace_ns)
            u->stop_grace_ns = grace_ns;
        if (t->state == TASK_STATE__SHUTDOWN && t->status_at_ns > u->stopped_at_ns)
            u->stopped_at_ns = t->status_at_ns;
    }
}

/* The task that stands for the cell. Between two periodic runs that is the last run. */
static const struct task *counted_task(const struct update *u, const struct cell *cell,
                                       const struct cell_view *v)
{
    if (v->finished)
        return cell->tasks[cell->n - 1];
    if (v->incoming != NULL || v->live == NULL || task_runs_well(v->live))
        return v->incoming != NULL ? v->incoming : v->live;
    const struct task *run = task_before(cell, v->live);
    bool rests = run != NULL && v->live->spec == u->svc->spec && is_made_by_it(u->svc, run) &&
                 restart_ends_period(run);
    return rests ? run : v->live;
}

/* The slot's stable address stays with a task that waits for the node of its volume. */
static bool awaits_down_node(const struct deciding *d, const struct cell *cell,
                             const struct task *t)
{
    if (t->state != TASK_STATE__NEW || !slot_address_is_on(d->store, cell->svc))
        return false;
    const struct task *blocker = slot_address_blocker(d->store, t);
    return blocker != NULL && task_is_on_down_node(d->store, blocker) &&
           task_holds_volume(d->store, blocker);
}

/* `t` is the cell's new task. It finds no room, and it is not this update that has taken the cell
 * out of service: the cell is new, had no room before, or has a task on a node that is down. */
static bool is_set_aside(const struct deciding *d, const struct cell *cell,
                         const struct cell_view *v, const struct task *t)
{
    if (!v->acted && awaits_down_node(d, cell, t))
        return true;
    if (v->acted || !task_has_no_room(t) || rollout_step(cell->svc->o) != NULL)
        return false;
    if (v->incoming != NULL)
        return task_is_on_down_node(d->store, v->live);
    const struct task *before = task_before(cell, t);
    if (before == NULL)
        return t->attempt == 0;
    return before->state < TASK_STATE__ASSIGNED || before->state == TASK_STATE__ORPHANED ||
           (before->causes & CAUSE_NEVER_PLACED) != 0 ||
           (task_state_holds_resources(task_state(before)) &&
            task_is_on_down_node(d->store, before));
}

static void count_freed(const struct deciding *d, struct update *u, const struct cell *cell)
{
    for (size_t i = 0; i < cell->n; i++) {
        const struct task *t = cell->tasks[i];
        if (task_is_live(t) || task_is_on_down_node(d->store, t))
            continue;
        int64_t at_ns = task_state_is_over(task_state(t)) ? t->updated_at_ns : INT64_MAX;
        u->freed_at_ns = at_ns > u->freed_at_ns ? at_ns : u->freed_at_ns;
    }
}

static void count_pair(struct deciding *d, struct update *u, const struct cell_view *v)
{
    const struct task *successor = v->incoming;
    if (successor->state == TASK_STATE__NEW && (successor->causes & CAUSE_AWAITS_ADDRESS) != 0) {
        u->waiting++;
        u->starved += !v->acted;
        u->starving = v->live->id;
    } else if (task_is_held(successor) && (task_is_ready(v->live) || task_is_primary(v->live))) {
        u->waiting++;
        if (!v->acted && handover_is_ready(d, successor) &&
            !serving_awaits_baseline(d->store, v->live)) {
            u->replaceable = xreallocarray(u->replaceable, u->n_replaceable + 1, sizeof(struct id));
            u->replaceable[u->n_replaceable++] = v->live->id;
        }
    }
}

void update_count(struct deciding *d, struct update *u, const struct cell *cell,
                  const struct cell_view *v)
{
    bool under_way = rollout_is_under_way(u->svc->o);
    const struct task *failed = under_way ? update_failed_in(cell) : NULL;
    const struct task *t = counted_task(u, cell, v);
    if (u->svc->spec->n_networks > 0)
        count_freed(d, u, cell);
    u->cells++;
    u->changing += v->acted;
    u->pairs += v->incoming != NULL;
    if (failed != NULL) {
        u->failed++;
        u->failed_task = failed->id;
    }
    if (t != NULL && t->spec == u->svc->spec && is_set_aside(d, cell, v, t)) {
        u->set_aside++;
        u->aside = t->id;
        return;
    }
    if (t != NULL && t->spec == u->svc->spec)
        count_new(u, t);
    if (t != NULL && id_equal(t->id, u->late) && handover_holds_successors(u->svc))
        count_stops(u, cell);
    /* A new task that has to leave its node was progress, although its successor counts now. */
    const struct task *left = t != NULL && id_equal(t->id, u->late) ? task_before(cell, t) : NULL;
    if (left != NULL && is_made_by_it(u->svc, left) && task_runs_well(left) &&
        left->status_at_ns > u->stopped_at_ns)
        u->stopped_at_ns = left->status_at_ns;
    if (v->incoming != NULL)
        count_pair(d, u, v);
    /* Outside of an update a cell is counted once, and a task without a node may wait for ever. */
    bool is_only_look = !under_way && t != NULL && t->state < TASK_STATE__ASSIGNED;
    if ((!v->acted || is_only_look) && t != NULL && t->spec != u->svc->spec) {
        /* A task on a node that is down catches up when the node returns. */
        if (under_way || !task_is_live(t) || !task_is_on_down_node(d->store, t))
            add_outdated(d, u, cell, t);
    } else if (under_way && is_busy(d, u, v, t)) {
        u->busy++;
        u->unaddressed +=
            t != NULL && v->incoming == NULL && t->state == TASK_STATE__NEW && task_has_no_room(t);
    } else if (under_way && v->live != NULL && !has_come_up(t)) {
        u->refilling += refills_cell(cell, t);
    }
}

struct update update_sum(const struct update *a, const struct update *b)
{
    bool a_runs_first =
        b->first_since_ns == 0 || (a->first_since_ns != 0 && a->first_since_ns < b->first_since_ns);
    return (struct update){.cells = a->cells + b->cells,
                           .busy = a->busy + b->busy,
                           .refilling = a->refilling + b->refilling,
                           .failed = a->failed + b->failed,
                           .changing = a->changing + b->changing,
                           .begun = a->begun + b->begun,
                           .running = a->running + b->running,
                           .on_trial = a->on_trial + b->on_trial,
                           .pairs = a->pairs + b->pairs,
                           .failed_task = b->failed > 0 ? b->failed_task : a->failed_task,
                           .late = id_is_none(b->late) ? a->late : b->late,
                           .running_since_ns = MAX(a->running_since_ns, b->running_since_ns),
                           .first_since_ns = a_runs_first ? a->first_since_ns : b->first_since_ns,
                           .n_outdated = a->n_outdated + b->n_outdated,
                           .n_first = a->n_first + b->n_first,
                           .n_last = a->n_last + b->n_last,
                           .set_aside = a->set_aside + b->set_aside,
                           .aside = id_is_none(b->aside) ? a->aside : b->aside,
                           .unplaced = id_is_none(b->unplaced) ? a->unplaced : b->unplaced,
                           .unaddressed = a->unaddressed + b->unaddressed,
                           .starved = a->starved + b->starved,
                           .starving = id_is_none(a->starving) ? b->starving : a->starving,
                           .freed_at_ns = MAX(a->freed_at_ns, b->freed_at_ns),
                           .waiting = a->waiting + b->waiting,
                           .n_replaceable = a->n_replaceable + b->n_replaceable,
                           .stop_grace_ns = MAX(a->stop_grace_ns, b->stop_grace_ns),
                           .stopped_at_ns = MAX(a->stopped_at_ns, b->stopped_at_ns),
                           .has_primary = a->has_primary || b->has_primary,
                           .lacks_node = a->lacks_node || b->lacks_node};
}
