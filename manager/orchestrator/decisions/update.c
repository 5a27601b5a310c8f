/* update.c - see update.h. */
#include "manager/orchestrator/decisions/update.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "common/mem.h"
#include "common/text/units.h"
#include "manager/orchestrator/decisions/decision_log.h"
#include "manager/orchestrator/decisions/handover.h"
#include "manager/orchestrator/decisions/reaper.h"
#include "manager/orchestrator/decisions/restart.h"
#include "manager/orchestrator/decisions/steps.h"
#include "manager/orchestrator/decisions/task_new.h"
#include "manager/orchestrator/decisions/update_status.h"
#include "manager/store/change/renewal.h"
#include "manager/store/rules/node_status.h"
#include "manager/store/rules/rollout.h"
#include "manager/store/rules/succession.h"
#include "manager/store/volumes/volume_record.h"
#include "proto/task_state.h"

#define HEALTH_INTERVAL_NS (INT64_C(30) * 1000000000) /* Docker's defaults */
#define HEALTH_RETRIES     3
#define STOP_GRACE_NS      (INT64_C(10) * 1000000000)
#define ALLOCATION_NS      INT64_C(500000000) /* for the allocator to pass on a freed address */
#define WAIT_NS_MAX        (INT64_C(365) * 86400 * 1000000000) /* keeps sums from overflowing */

#define NO_NODE                                                                                    \
    "no suitable node for the new spec" /* cli/service/progress.c looks for these words */
#define AWAITS_A_NODE "update in progress: " NO_NODE

static int64_t at_most_a_year(int64_t ns)
{
    return ns < WAIT_NS_MAX ? ns : WAIT_NS_MAX;
}

static int64_t time_to_find_ill_ns(const ContainerSpec *c)
{
    const HealthConfig *h = c != NULL ? c->health : NULL;
    if (h == NULL || (h->n_test > 0 && strcmp(h->test[0], "NONE") == 0))
        return 0;
    int64_t interval_ns = h->interval_ns != 0 ? h->interval_ns : HEALTH_INTERVAL_NS;
    int64_t retries = h->retries != 0 ? h->retries : HEALTH_RETRIES;
    return interval_ns < WAIT_NS_MAX / retries ? interval_ns * retries : WAIT_NS_MAX;
}

/* With what an absent config means. */
static UpdateConfig config_of(const struct service *svc)
{
    const ServiceSpec *spec = svc->o->spec;
    const UpdateConfig *given = status_is_rollback(svc) ? spec->rollback : spec->update;
    UpdateConfig config = UPDATE_CONFIG__INIT;
    config.parallelism = 1;
    if (given != NULL)
        config = *given;
    if (config.monitor_ns == 0 || config.monitor_ns == UPDATE_MONITOR_NS) { /* clients fill it in */
        int64_t ill_ns = status_is_rollback(svc) ? 0 : time_to_find_ill_ns(spec->task->container);
        config.monitor_ns = ill_ns > UPDATE_MONITOR_NS ? ill_ns : UPDATE_MONITOR_NS;
    }
    config.monitor_ns = at_most_a_year(config.monitor_ns);
    config.delay_ns = at_most_a_year(config.delay_ns);
    return config;
}

int64_t update_monitor_ns(const struct service *svc)
{
    return config_of(svc).monitor_ns;
}

static bool are_there(const struct store *s, FileReference *const *files, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (store_resource(s, field_id(files[i]->id)) == NULL)
            return false;
    return true;
}

const struct spec_version *update_spec_for_others(const struct store *s, const struct service *svc)
{
    const ServiceSpec *proven = rollout_proven_spec(svc->o);
    if (proven == NULL ||
        (rollout_step(svc->o) == NULL && rollout_state(svc->o) != UPDATE_STATUS__STATE__PAUSED))
        return svc->spec;
    const ContainerSpec *c = proven->task->container;
    if (!are_there(s, c->secrets, c->n_secrets) || !are_there(s, c->configs, c->n_configs))
        return svc->spec; /* somebody has removed what it needs */
    for (const struct spec_version *v = svc->specs; v != NULL; v = v->next)
        if (renewal_keeps_tasks(v->spec, proven->task))
            return v;
    return svc->spec; /* no record of it is left */
}

/* ---- counting ---- */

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
        if (is_made_by_it(cell->svc, t) && has_failed(t) &&
            (status == NULL || t->status_at_ns >= status->resumed_at_ns))
            return t;
    }
    return NULL;
}

static bool has_come_up(const struct task *t)
{
    return task_runs_well(t) || restart_ends_period(t);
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
    int64_t free_at_ns = t->status_at_ns + config_of(u->svc).delay_ns;
    if (free_at_ns <= d->now_ns)
        return false;
    deciding_wake_at(d, free_at_ns);
    return true;
}

/* The allocator or the scheduler has said why it waits. */
static bool has_no_room(const struct task *t)
{
    return t->state < TASK_STATE__ASSIGNED && t->error[0] != '\0';
}

/* Cells that serve nobody are replaced first: they are missing already. Not one whose task of a
 * proven spec has no room, for its successor would hold up all others. */
static bool goes_first(const struct service *svc, const struct task *t)
{
    const ServiceSpec *previous = svc->o->previous_spec;
    if (has_no_room(t))
        return status_is_rollback(svc) || svc->o->proven_spec != NULL || previous == NULL ||
               !renewal_keeps_tasks(t->spec->spec, previous->task);
    return !task_runs_well(t);
}

/* Its successor may need room that other old tasks have to give up. */
static bool goes_last(const struct deciding *d, const struct service *svc, const struct task *t)
{
    return t->state < TASK_STATE__ASSIGNED ||
           node_fit(store_node(d->store, t->node_id), svc->spec->spec) != NODE_FITS;
}

static void add_outdated(const struct deciding *d, struct update *u, struct cell_key key,
                         const struct task *t)
{
    bool first = goes_first(u->svc, t), last = !first && goes_last(d, u->svc, t);
    if (u->n_outdated == u->cap_outdated) {
        u->cap_outdated = u->cap_outdated == 0 ? 16 : 2 * u->cap_outdated;
        u->outdated = xreallocarray(u->outdated, u->cap_outdated, sizeof(*u->outdated));
    }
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
    u->outdated[at] = key;
    u->n_first += first;
    u->n_last += last;
}

static bool is_late(const struct task *t)
{
    return t->state < TASK_STATE__RUNNING || task_is_failing(t);
}

static void count_new(struct update *u, const struct task *t)
{
    u->begun++;
    u->running += has_come_up(t);
    u->on_trial += task_is_live(t);
    if (is_late(t))
        u->late = t->id;
    if (has_come_up(t) && (u->first_since_ns == 0 || t->status_at_ns < u->first_since_ns))
        u->first_since_ns = t->status_at_ns;
    if (is_made_by_it(u->svc, t) && t->status_at_ns > u->running_since_ns)
        u->running_since_ns = t->status_at_ns;
}

/* The cell's new task does not run yet, and may not before the old ones have stopped. */
static void count_stops(struct update *u, const struct cell *cell)
{
    for (size_t i = 0; i < cell->n; i++) {
        const struct task *t = cell->tasks[i];
        if (t->spec == u->svc->spec || t->desired < TASK_STATE__SHUTDOWN)
            continue;
        const ContainerSpec *c = t->spec->spec->container;
        int64_t grace_ns = c != NULL && c->has_stop_grace_period
                               ? at_most_a_year(c->stop_grace_period_ns)
                               : STOP_GRACE_NS;
        if (task_state_holds_resources(task_state(t)) && grace_ns > u->stop_grace_ns)
            u->stop_grace_ns = grace_ns;
        if (t->state == TASK_STATE__SHUTDOWN && t->status_at_ns > u->stopped_at_ns)
            u->stopped_at_ns = t->status_at_ns;
    }
}

/* The record before `t` in its cell, or NULL. */
static const struct task *task_before(const struct cell *cell, const struct task *t)
{
    for (size_t i = 1; i < cell->n; i++)
        if (cell->tasks[i] == t)
            return cell->tasks[i - 1];
    return NULL;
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

/* `t` is the cell's new task. It finds no room, and it is not this update that has taken the cell
 * out of service: the cell is new, had no room before, or has a task on a node that is down. */
static bool is_set_aside(const struct deciding *d, const struct cell *cell,
                         const struct cell_view *v, const struct task *t)
{
    if (v->acted || !has_no_room(t) || rollout_step(cell->svc->o) != NULL)
        return false;
    if (v->incoming != NULL)
        return task_is_on_down_node(d->store, v->live);
    const struct task *before = task_before(cell, t);
    if (before == NULL)
        return t->attempt == 0;
    return before->state < TASK_STATE__ASSIGNED || before->state == TASK_STATE__ORPHANED ||
           strcmp(before->message, REAPER_UNPLACED) == 0 ||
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
    if (successor->state == TASK_STATE__NEW &&
        strcmp(successor->message, SUCCESSION_AWAITS_ADDRESS) == 0) {
        u->waiting++;
        u->starved += !v->acted;
        u->starving = v->live->id;
    } else if (task_is_held(successor) && task_runs_well(v->live)) {
        u->waiting++;
        if (!v->acted && handover_is_ready(d, successor)) {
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
    if (v->incoming != NULL)
        count_pair(d, u, v);
    if (!v->acted && t != NULL && t->spec != u->svc->spec) {
        /* A task on a node that is down catches up when the node returns. */
        if (under_way || !task_is_live(t) || !task_is_on_down_node(d->store, t))
            add_outdated(d, u, cell->key, t);
    } else if (under_way && is_busy(d, u, v, t)) {
        u->busy++;
        u->unaddressed +=
            t != NULL && v->incoming == NULL && t->state == TASK_STATE__NEW && has_no_room(t);
    }
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

struct update update_sum(const struct update *a, const struct update *b)
{
    bool a_runs_first =
        b->first_since_ns == 0 || (a->first_since_ns != 0 && a->first_since_ns < b->first_since_ns);
    return (struct update){.cells = a->cells + b->cells,
                           .busy = a->busy + b->busy,
                           .failed = a->failed + b->failed,
                           .changing = a->changing + b->changing,
                           .begun = a->begun + b->begun,
                           .running = a->running + b->running,
                           .on_trial = a->on_trial + b->on_trial,
                           .pairs = a->pairs + b->pairs,
                           .failed_task = b->failed > 0 ? b->failed_task : a->failed_task,
                           .late = id_is_none(b->late) ? a->late : b->late,
                           .running_since_ns = larger(a->running_since_ns, b->running_since_ns),
                           .first_since_ns = a_runs_first ? a->first_since_ns : b->first_since_ns,
                           .n_outdated = a->n_outdated + b->n_outdated,
                           .n_first = a->n_first + b->n_first,
                           .n_last = a->n_last + b->n_last,
                           .set_aside = a->set_aside + b->set_aside,
                           .aside = id_is_none(b->aside) ? a->aside : b->aside,
                           .unaddressed = a->unaddressed + b->unaddressed,
                           .starved = a->starved + b->starved,
                           .starving = id_is_none(a->starving) ? b->starving : a->starving,
                           .freed_at_ns = larger(a->freed_at_ns, b->freed_at_ns),
                           .waiting = a->waiting + b->waiting,
                           .n_replaceable = a->n_replaceable + b->n_replaceable,
                           .stop_grace_ns = larger(a->stop_grace_ns, b->stop_grace_ns),
                           .stopped_at_ns = larger(a->stopped_at_ns, b->stopped_at_ns),
                           .lacks_node = a->lacks_node || b->lacks_node};
}

/* ---- deciding ---- */

static void give_up(struct deciding *d, const struct update *u, UpdateStatus__Cause cause,
                    struct id task, const char *why)
{
    bool go_back = config_of(u->svc).failure_action == UPDATE_CONFIG__FAILURE_ACTION__ROLLBACK;
    status_give_up(d, u->svc, go_back, cause, task, why);
}

/* True: too many have, and the update is over. */
static bool ends_by_failures(struct deciding *d, const struct update *u, const UpdateConfig *config)
{
    if ((double)u->failed <= config->max_failure_ratio * (double)u->cells ||
        config->failure_action == UPDATE_CONFIG__FAILURE_ACTION__CONTINUE)
        return false;
    CLEANUP(freep)
    char *why = xasprintf("failure or early termination of task %s", id_text(u->failed_task).s);
    give_up(d, u, UPDATE_STATUS__CAUSE__TASK_FAILED, u->failed_task, why);
    return true;
}

/* When the first batch has been watched; INT64_MAX: none of it runs; 0: it is not to be.
 * It is for who has named a long monitor time, or wants the old version back if the new one fails.
 * Steps do it in their own way, and who continues whatever fails has no use for it. */
static int64_t watched_at_ns(const struct update *u)
{
    const ServiceSpec *spec = u->svc->o->spec;
    const UpdateConfig *c = spec->update;
    if (c == NULL || c->failure_action == UPDATE_CONFIG__FAILURE_ACTION__CONTINUE ||
        (c->failure_action == UPDATE_CONFIG__FAILURE_ACTION__PAUSE &&
         c->monitor_ns <= UPDATE_MONITOR_NS) ||
        (spec->strategy != NULL && spec->strategy->n_steps > 0) || status_is_rollback(u->svc))
        return 0;
    int64_t monitor_ns = c->monitor_ns != 0 ? at_most_a_year(c->monitor_ns) : UPDATE_MONITOR_NS;
    return u->first_since_ns != 0 ? u->first_since_ns + monitor_ns : INT64_MAX;
}

/* Cells that were set aside hold up no update, but they alone do not complete one. */
static bool has_only_set_aside(const struct update *u)
{
    return u->set_aside > 0 && u->running == 0;
}

static struct id late_task(const struct update *u)
{
    return id_is_none(u->late) && has_only_set_aside(u) ? u->aside : u->late;
}

static char *why_late(const struct deciding *d, const struct update *u, int64_t deadline_ns)
{
    struct buf b = {0};
    CLEANUP(freep) char *deadline = units_duration_text(deadline_ns);
    const struct task *t = store_task(d->store, late_task(u));
    buf_addf(&b, "its deadline, %s without progress: %" PRIu64 " of %" PRIu64 " tasks run",
             deadline, u->running, u->cells);
    const UpdateStatus *status = u->svc->o->update_status;
    if (u->lacks_node)
        buf_adds(&b, ", and there is " NO_NODE);
    else if (status->gate == UPDATE_STATUS__GATE__ASKED && status->gate_message[0] != '\0')
        buf_addf(&b, ", and the gate cannot decide: %s", status->gate_message);
    else if (status->gate == UPDATE_STATUS__GATE__ASKED)
        buf_adds(&b, ", and the gate does not respond");
    else if (!id_is_none(u->failed_task))
        buf_addf(&b, ", and task %s has failed", id_text(u->failed_task).s);
    else if (t != NULL)
        buf_addf(&b, ", and task %s is %s%s%s", id_text(t->id).s, task_state_name(task_state(t)),
                 t->error[0] != '\0' ? ": " : "", t->error);
    return buf_steal_str(&b);
}

/* Has the update waited for the monitor time since its last progress, or does it now? */
static bool has_monitored(const struct update *u, int64_t progress_at_ns)
{
    uint64_t progress_cells = u->svc->o->update_status->progress_cells;
    return progress_cells > 0 &&
           (progress_cells + u->set_aside >= u->cells || watched_at_ns(u) > progress_at_ns);
}

/* All is new, nothing has failed, and nothing but a time is waited for: one that began anew when a
 * task had to leave its node. */
static bool only_time_is_missing(const struct update *u)
{
    return u->n_outdated == 0 && id_is_none(late_task(u)) && u->failed == 0 && !u->lacks_node &&
           rollout_step(u->svc->o) == NULL &&
           u->svc->o->update_status->gate != UPDATE_STATUS__GATE__ASKED;
}

static bool is_copying_volume(const struct deciding *d, const struct task *t)
{
    const VolumeMove *move = t != NULL ? task_volume_move(d->store, t) : NULL;
    return move != NULL && !move->is_stuck;
}

/* Progress is a cell more that runs the new spec; what the update waits for on purpose is not held
 * against it. Progress is written down only when the deadline would come without it. True: the
 * status has been moved. */
static bool minds_deadline(struct deciding *d, const struct update *u, const UpdateConfig *config)
{
    const UpdateStrategy *strategy = u->svc->o->spec->strategy;
    UpdateStatus status = *u->svc->o->update_status;
    int64_t deadline_ns =
        strategy != NULL && strategy->deadline_ns != 0 ? strategy->deadline_ns : UPDATE_DEADLINE_NS;
    int64_t from_ns = status.progress_at_ns != 0 ? status.progress_at_ns : status.started_at_ns;
    if (rollout_awaits_promotion(u->svc->o))
        return false;
    if (rollout_step(u->svc->o) != NULL)
        from_ns = steps_pause_end_ns(u->svc) > from_ns ? steps_pause_end_ns(u->svc) : from_ns;
    else
        from_ns += (u->running > 0 ? config->delay_ns : 0) +
                   (has_monitored(u, from_ns) ? config->monitor_ns : 0);
    /* A copy takes as long as it takes, and leaves the task half of the deadline to start. */
    if (is_copying_volume(d, store_task(d->store, late_task(u)))) {
        if (d->now_ns < from_ns + deadline_ns / 2) {
            deciding_wake_at(d, from_ns + deadline_ns / 2);
            return false;
        }
        status.progress_at_ns = d->now_ns;
        status_put(d, u->svc, &status);
        return true;
    }
    if (u->counted_at_ns < from_ns + deadline_ns) {
        deciding_wake_at(d, from_ns + deadline_ns);
        return false;
    }
    /* An old task may take all of its grace to stop, and the new one's time begins then. */
    int64_t room_at_ns = from_ns + u->stop_grace_ns;
    room_at_ns = u->stopped_at_ns > room_at_ns ? u->stopped_at_ns : room_at_ns;
    if (u->counted_at_ns < room_at_ns + deadline_ns) {
        deciding_wake_at(d, room_at_ns + deadline_ns);
        return false;
    }
    if (u->running > status.progress_cells) {
        status.progress_cells = u->running;
        status.progress_at_ns = u->running_since_ns > status.progress_at_ns ? u->running_since_ns
                                                                            : status.progress_at_ns;
        status_put(d, u->svc, &status);
        return true;
    }
    if (only_time_is_missing(u)) {
        if (u->changing > 0) /* a task that is only made wakes nobody */
            deciding_wake_at(d, d->now_ns);
        return false;
    }
    CLEANUP(freep) char *why = why_late(d, u, deadline_ns);
    give_up(d, u, UPDATE_STATUS__CAUSE__DEADLINE,
            id_is_none(u->failed_task) ? late_task(u) : u->failed_task, why);
    return true;
}

static void complete(struct deciding *d, const struct update *u, const UpdateConfig *config)
{
    int64_t done_at_ns = u->running_since_ns + config->monitor_ns;
    if (u->running_since_ns != 0 && done_at_ns > d->now_ns)
        deciding_wake_at(d, done_at_ns);
    else
        status_complete(d, u->svc);
}

/* No more than one batch has the new spec; but cells that serve nobody have nothing to lose. */
static uint64_t room_while_watching(struct deciding *d, const struct update *u,
                                    const UpdateConfig *config, uint64_t room)
{
    uint64_t begun = u->on_trial + u->changing;
    uint64_t rest = config->parallelism > begun ? config->parallelism - begun : 0;
    uint64_t wanted = rest > u->n_first ? rest : u->n_first;
    if (u->first_since_ns != 0)
        deciding_wake_at(d, watched_at_ns(u));
    return wanted < room ? wanted : room;
}

/* How many more than `taken` cells the parallelism allows. */
static uint64_t room_beside(const UpdateConfig *config, uint64_t taken)
{
    if (config->parallelism == 0)
        return UINT64_MAX;
    return config->parallelism > taken ? config->parallelism - taken : 0;
}

/* How many old tasks whose successors are ready may be stopped. A cell that lacks an address
 * gets the one that such a task gives up. */
static uint64_t hand_over(const struct update *u, const UpdateConfig *config)
{
    return room_beside(config, u->busy - u->waiting - u->unaddressed + u->n_first);
}

/* Only when nothing else goes on: a cell that does will give up an address by itself. */
static struct id task_to_yield(struct deciding *d, const struct update *u,
                               const UpdateConfig *config)
{
    if (u->starved == 0 || u->starved != u->busy || hand_over(u, config) == 0 ||
        u->freed_at_ns == INT64_MAX)
        return (struct id){0};
    if (d->now_ns >= u->freed_at_ns + ALLOCATION_NS)
        return u->starving;
    deciding_wake_at(d, u->freed_at_ns + ALLOCATION_NS);
    return (struct id){0};
}

static size_t roll(struct deciding *d, const struct update *u, const UpdateConfig *config)
{
    /* Cells that serve nobody hold up hand_over(), so they do not wait for it. */
    uint64_t urgent = u->waiting > 0 ? room_beside(config, u->busy - u->waiting) : 0;
    urgent = urgent < u->n_first ? urgent : u->n_first;
    if (status_has_gate(u->svc) && (u->busy > 0 || !status_passes_gate(d, u->svc, u->running)))
        return (size_t)urgent;
    if (u->n_outdated == 0 && u->busy == 0) {
        if (!has_only_set_aside(u))
            complete(d, u, config);
        return 0;
    }
    uint64_t room = room_beside(config, u->busy);
    room = room > urgent ? room : urgent;
    if (config->parallelism != 0 && watched_at_ns(u) > d->now_ns)
        room = room_while_watching(d, u, config, room);
    return room < u->n_outdated ? (size_t)room : u->n_outdated;
}

/* No pending task tells that of a global service, so its status does. True: nothing else is to be
 * done now. */
static bool awaits_a_node(struct deciding *d, const struct update *u)
{
    UpdateStatus status = *u->svc->o->update_status;
    if (u->lacks_node == (strcmp(status.message, AWAITS_A_NODE) == 0))
        return u->lacks_node;
    status.message = (char *)(u->lacks_node ? AWAITS_A_NODE : "update in progress");
    status_put(d, u->svc, &status);
    return true;
}

bool update_decide_end(struct deciding *d, const struct update *u)
{
    const UpdateStatus *status = u->svc->o->update_status;
    UpdateConfig config = config_of(u->svc);
    if (ends_by_failures(d, u, &config))
        return true;
    if (status->gate == UPDATE_STATUS__GATE__FAILED) {
        CLEANUP(freep) char *why = xasprintf("its gate: %s", status->gate_message);
        give_up(d, u, UPDATE_STATUS__CAUSE__GATE_FAILED, field_id(status->failed_task), why);
        return true;
    }
    return minds_deadline(d, u, &config);
}

struct update_batch update_decide(struct deciding *d, const struct update *u)
{
    assert(rollout_is_under_way(u->svc->o));
    if (update_decide_end(d, u) || awaits_a_node(d, u))
        return (struct update_batch){0};
    if (rollout_step(u->svc->o) != NULL)
        return (struct update_batch){.replace = steps_decide(d, u)};
    UpdateConfig config = config_of(u->svc);
    return (struct update_batch){.stop = hand_over(u, &config),
                                 .replace = roll(d, u, &config),
                                 .yields = task_to_yield(d, u, &config)};
}

/* Also one that has no node yet: it may get one before it is stopped. */
static bool has_predecessor(const struct deciding *d, const struct cell *cell)
{
    for (size_t i = 0; i < cell->n; i++)
        if (task_is_live(cell->tasks[i]) && !cell_is_leaving(d, cell, cell->tasks[i]))
            return true;
    return cell_is_occupied(d, cell, NULL);
}

void update_replace(struct deciding *d, const struct cell *cell)
{
    bool holds = handover_holds_successors(cell->svc);
    for (size_t i = 0; rollout_step(cell->svc->o) == NULL && i < cell->n; i++) {
        const struct task *t = cell->tasks[i];
        bool stays = holds ? handover_keeps(d, cell->svc, t) : !has_no_room(t);
        if (task_is_live(t) && !cell_is_leaving(d, cell, t) && !stays)
            change_desire(d->change, t->id, TASK_STATE__SHUTDOWN, UPDATE_REPLACED);
    }
    /* Failed here before, and the update goes on nevertheless: not faster than a restart. */
    struct restart r = {0};
    const struct task *failed = update_failed_in(cell);
    if (failed != NULL)
        r = restart_decide(failed, cell->svc->o->spec->task);
    r.after_ns = cell->tasks[cell->n - 1]->created_at_ns;
    decision_log(d->log, LOG_INFO, cell, "has an older spec -> updated");
    task_new_of(d, cell->svc, cell->svc->spec, cell->key,
                holds && has_predecessor(d, cell) ? TASK_STATE__READY : TASK_STATE__RUNNING, &r);
}
