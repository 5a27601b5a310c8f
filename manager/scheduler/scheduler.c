/* scheduler.c - see scheduler.h. */
#include "manager/scheduler/scheduler.h"

#include <inttypes.h>

#include "common/log.h"
#include "common/mem.h"
#include "manager/scheduler/backlog.h"
#include "manager/scheduler/evacuate.h"
#include "manager/scheduler/explain.h"
#include "manager/scheduler/filter.h"
#include "manager/scheduler/foresee.h"
#include "manager/scheduler/homes.h"
#include "manager/scheduler/nodeset.h"
#include "manager/scheduler/pick.h"
#include "manager/scheduler/rebalance.h"
#include "manager/scheduler/successors.h"
#include "manager/store/rules/job.h"
#include "manager/store/rules/pass.h"
#include "manager/store/rules/succession.h"
#include "manager/store/store.h"
#include "proto/task_state.h"

#define MESSAGE_WAITS     "pending task scheduling"
#define MESSAGE_CONFIRMED "scheduler confirmed task can run on preassigned node"

/* A pass looks at no more nodes than this (some 10 ms), once for each group. */
#define LOOKS_MAX 200000u

/* Of more tasks at once the log says only how many. */
#define LOG_EACH_MAX 8u

/* How long a new slot waits for ready nodes to report which volumes they have. */
#define REPORTS_WAIT_MS 10000u

struct scheduler {
    struct loop *loop;
    struct store *store;
    struct store_watcher watcher;
    struct pass pass;
    struct nodeset nodes;
    struct backlog backlog;
    struct scheduler_numbers numbers;
    struct volume_edits edits;            /* of the present pass */
    const struct volume_reports *reports; /* NULL: nobody reports */
    struct map moving;                    /* names of volumes that may have a move under way */
    struct timer reports_timer;           /* runs while reports are waited for */
    bool reports_are_late;                /* it has fired, and they are still not complete */
    bool awaits_start;                    /* a task waits until another has been prepared */
    bool retry;                           /* something changed that may help those who wait */
    bool requeue; /* the backlog is made anew when all events of the entry are told */
};

static bool is_waiting(const struct task *t)
{
    return t->state == TASK_STATE__PENDING && t->desired <= TASK_STATE__COMPLETE;
}

static void queue(struct scheduler *s, const struct task *t)
{
    backlog_add(&s->backlog, t->spec->service_id, t->spec->version, t->id);
    pass_mark(&s->pass);
}

static void queue_all(struct scheduler *s)
{
    backlog_clear(&s->backlog);
    nodeset_mark_all(&s->nodes);
    for (const struct resource *r = volume_next_record(s->store, NULL); r != NULL;
         r = volume_next_record(s->store, r))
        (void)map_sets(&s->moving, r->o->name, s);
    for (const struct service *svc = store_next_service(s->store, NULL); svc != NULL;
         svc = store_next_service(s->store, svc)) {
        if (svc->tasks_in_state[TASK_STATE__PENDING] == 0)
            continue;
        for (const struct task *t = store_service_tasks(s->store, svc); t != NULL;
             t = store_next_of_service(s->store, t))
            if (is_waiting(t))
                queue(s, t);
    }
}

static void retry(struct scheduler *s)
{
    s->retry = true;
    pass_mark(&s->pass);
}

static void on_task_event(struct scheduler *s, const struct store_event *e)
{
    bool arrives = e->state == TASK_STATE__PENDING &&
                   (e->type == STORE_CREATED || (e->changed & CHANGED_STATE) != 0);
    const struct task *t = arrives ? store_task(s->store, e->id) : NULL;
    if (t != NULL && is_waiting(t))
        queue(s, t);
    if (t != NULL && task_is_held(t))
        retry(s); /* its predecessor may give up a host port that another successor waits for */
    if (id_is_none(e->node_id))
        return;
    bool held = e->type != STORE_CREATED && task_state_holds_resources(e->old_state);
    bool holds = e->type != STORE_REMOVED && task_state_holds_resources(e->state);
    if (e->type == STORE_REMOVED)
        held = task_state_holds_resources(e->state);
    if (held != holds || (e->changed & CHANGED_DESIRED) != 0)
        nodeset_mark(&s->nodes, e->node_id);
    if ((held && !holds) || (e->changed & CHANGED_DESIRED) != 0 ||
        (s->awaits_start && e->old_state < TASK_STATE__READY && e->state >= TASK_STATE__READY))
        retry(s);
}

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    struct scheduler *s = CONTAINER_OF(w, struct scheduler, watcher);
    unsigned of_node = CHANGED_SPEC | CHANGED_STATE | CHANGED_DESCRIPTION;
    if (e->kind == OBJECT_KIND__OBJECT_TASK) {
        on_task_event(s, e);
    } else if (e->kind == OBJECT_KIND__OBJECT_NODE) {
        nodeset_mark(&s->nodes, e->id);
        if (e->type != STORE_UPDATED || (e->changed & of_node) != 0)
            retry(s);
        /* What is on its way to that node will be skipped, and has left the backlog. */
        if (e->type == STORE_REMOVED && s->pass.flight != NULL)
            s->requeue = true;
    } else if (e->kind == OBJECT_KIND__OBJECT_RESOURCE) {
        if (e->resource != RESOURCE__KIND__VOLUME)
            return;
        (void)map_sets(&s->moving, e->name, s);
        retry(s);
    } else if ((e->changed & CHANGED_SPEC) != 0) {
        retry(s); /* a label about volumes, a user of the same volume, the feature level */
    }
}

/* Not sooner: the store has the whole entry already, and a later event would queue a task twice. */
static void on_commit(struct store_watcher *w, uint64_t index)
{
    struct scheduler *s = CONTAINER_OF(w, struct scheduler, watcher);
    (void)index;
    if (s->requeue)
        queue_all(s);
    s->requeue = false;
}

static void on_reset(struct store_watcher *w)
{
    queue_all(CONTAINER_OF(w, struct scheduler, watcher));
}

/* Keeps in the group only tasks that still wait. */
static void drop_stale(struct scheduler *s, struct group *g)
{
    size_t kept = 0;
    for (size_t i = 0; i < g->n; i++) {
        const struct task *t = store_task(s->store, g->tasks[i]);
        if (t != NULL && is_waiting(t) && t->spec->version == g->spec_version)
            g->tasks[kept++] = g->tasks[i];
    }
    g->n = kept;
}

/* Says why the task waits, if that is news. */
static void tell(Change *c, const struct task *t, const char *error)
{
    if (strcmp(t->error, error) != 0)
        change_advance_task(c, t->id, TASK_STATE__PENDING, MESSAGE_WAITS, error);
}

/* One group, while its tasks are placed. */
struct placing {
    struct scheduler *scheduler;
    struct wish *wish;
    struct picker *picker;
    char *error; /* once no node is left */
    struct successors successors;
    size_t looks;
    Change *change;
    const struct task *task; /* the one at hand */
    bool has_volumes, reports_are_due;
};

/* The task's node is given (a global service, a volume): is there room? */
static struct node_view *confirm(struct placing *p, struct id node, char **ret_error)
{
    struct node_view *v = nodeset_find(&p->scheduler->nodes, node);
    struct refusals refusals = {0};
    enum filter_id refused_by = v != NULL ? filter_first_refusal(v, p->wish) : FILTER_READY;
    if (refused_by == FILTERS) {
        nodeset_place(v, p->wish->spec);
        return v;
    }
    if (v != NULL)
        refusals_add(&refusals, refused_by, v, p->wish);
    else
        refusals.by[refused_by] = 1;
    *ret_error = refusals_text(&refusals);
    return NULL;
}

static struct node_view *pick(struct placing *p)
{
    if (p->error != NULL)
        return NULL;
    if (p->picker == NULL) {
        p->picker = picker_new(&p->scheduler->nodes, p->wish);
        p->looks += p->scheduler->nodes.n;
    }
    struct node_view *v = picker_next(p->picker);
    if (v == NULL)
        p->error = refusals_error(picker_refusals(p->picker));
    return v;
}

/* Finds room for the task at hand: on the node `only`, or with none on the best one. */
static struct node_view *find_room(struct placing *p, struct id only, char **ret_why)
{
    const struct task *t = p->task;
    struct successors *successors = &p->successors;
    const struct task *old = succession_predecessor(p->scheduler->store, t);
    if (old != NULL && successors->set == NULL) {
        successors_init(successors, &p->scheduler->nodes, p->wish);
        picker_free(STEAL(p->picker));
    }
    bool is_discounted = old != NULL && successors_discount(successors, old);
    if (is_discounted)
        picker_free(STEAL(p->picker));
    CLEANUP(freep) char *refusal = NULL;
    struct node_view *v = !id_is_none(only) ? confirm(p, only, &refusal) : pick(p);
    if (old != NULL && v != NULL && successors->starts_first) {
        change_desire(p->change, t->id, TASK_STATE__RUNNING, NULL);
        successors->room_is_coming = true;
    }
    if (old != NULL && v == NULL)
        v = successors_place_instead(successors, old);
    if (is_discounted) {
        successors_recount(successors, old, v);
        picker_free(STEAL(p->picker));
    }
    if (v == NULL)
        *ret_why = refusal != NULL ? STEAL(refusal) : xstrdup(p->error);
    return v;
}

/* What a picker has found holds for one set of allowed nodes, and for views that it alone changes.
 */
static struct node_view *find_room_for_volumes(void *arg, struct id only, char **ret_why)
{
    struct placing *p = arg;
    if (p->wish->volume_nodes.only == NULL && p->wish->volume_nodes.barred == NULL)
        return find_room(p, only, ret_why);
    size_t looks = p->looks;
    char *error = STEAL(p->error);
    picker_free(STEAL(p->picker));
    struct node_view *v = find_room(p, only, ret_why);
    picker_free(STEAL(p->picker));
    free(p->error);
    p->error = error;
    if (v == NULL)
        p->looks = looks; /* tasks that wait stay first in their group: they must not end a pass */
    return v;
}

static struct node_view *find_home(struct placing *p, char **ret_why)
{
    struct scheduler *s = p->scheduler;
    struct homing h = {.set = &s->nodes,
                       .edits = &s->edits,
                       .reports = s->reports,
                       .reports_are_due = p->reports_are_due,
                       .task = p->task,
                       .wish = p->wish,
                       .place = find_room_for_volumes,
                       .arg = p};
    struct node_view *v = homes_place(&h);
    s->awaits_start = s->awaits_start || h.awaits_start;
    if (h.has_moved)
        picker_free(STEAL(p->picker));
    if (v != NULL)
        p->looks += s->nodes.n;
    *ret_why = h.why;
    return v;
}

/* Assigns the task and returns its node, or writes why it waits and returns NULL. */
static struct node_view *place_task(struct placing *p, Change *c, const struct task *t)
{
    CLEANUP(freep) char *why = NULL;
    bool has_node = !id_is_none(t->node_id);
    p->task = t;
    struct node_view *v =
        p->has_volumes && !has_node ? find_home(p, &why) : find_room(p, t->node_id, &why);
    if (v != NULL && has_node)
        change_advance_task(c, t->id, TASK_STATE__ASSIGNED, MESSAGE_CONFIRMED, "");
    else if (v != NULL)
        change_assign(c, t->id, v->id);
    else if (why != NULL)
        tell(c, t, why);
    return v;
}

static void on_reports_late(struct timer *t)
{
    struct scheduler *s = CONTAINER_OF(t, struct scheduler, reports_timer);
    s->reports_are_late = true;
    retry(s);
}

/* A new leader does not know yet which volumes exist outside of its records. */
static bool reports_are_due(struct scheduler *s)
{
    if (s->reports == NULL || volume_reports_are_complete(s->reports, s->store)) {
        timer_stop(&s->reports_timer);
        s->reports_are_late = false;
        return false;
    }
    if (!s->reports_are_late && !timer_running(&s->reports_timer))
        timer_start(&s->reports_timer, REPORTS_WAIT_MS);
    return !s->reports_are_late;
}

static bool is_full(const struct scheduler *s, const Change *c)
{
    return change_bytes(c) >= CHANGE_BYTES_GOOD || volume_edits_are_full(&s->edits);
}

/* Finds places for the group's tasks, oldest first. Those that found none stay in it. True: the
 * pass has done enough. */
static bool place_group(struct scheduler *s, Change *c, struct group *g, struct wish *wish)
{
    const struct service *svc = store_service(s->store, g->service_id);
    struct placing p = {.scheduler = s,
                        .wish = wish,
                        .change = c,
                        .has_volumes = volume_use_is_possible(svc, wish->spec->spec)};
    p.reports_are_due = p.has_volumes && reports_are_due(s);
    size_t n = g->n, kept = 0, at = 0, placed = 0;
    for (; at < n && !is_full(s, c) && p.looks < LOOKS_MAX; at++) {
        const struct task *t = store_task(s->store, g->tasks[at]);
        const struct node_view *v = place_task(&p, c, t);
        if (v == NULL)
            g->tasks[kept++] = t->id;
        if (v == NULL || !id_is_none(t->node_id))
            continue;
        placed++;
        if (n <= LOG_EACH_MAX)
            log_info("%s.%" PRIu64 " -> %s", svc->o->spec->name, task_slot_shown(t),
                     node_view_name(v));
    }
    picker_free(p.picker);
    successors_done(&p.successors);
    bool full = at < g->n;
    s->numbers.placements += at - kept;
    s->numbers.refusals += kept;
    memmove(g->tasks + kept, g->tasks + at, (g->n - at) * sizeof(*g->tasks));
    g->n = kept + (g->n - at);
    if (placed > 0 && n > LOG_EACH_MAX)
        log_info("%s: %zu tasks waited -> placed", svc->o->spec->name, placed);
    if (p.error != NULL && kept > 0)
        log_info("%s: %zu tasks: %s -> wait", svc->o->spec->name, kept, p.error);
    free(p.error);
    return full;
}

static bool decide_group(struct scheduler *s, Change *c, struct group *g)
{
    drop_stale(s, g);
    const struct service *svc = store_service(s->store, g->service_id);
    const struct spec_version *spec = store_spec(s->store, g->service_id, g->spec_version);
    bool full = false;
    if (g->n > 0) {
        struct wish wish;
        wish_init(&wish, s->store, svc, spec);
        full = place_group(s, c, g, &wish);
        wish_done(&wish);
    }
    if (g->n == 0)
        backlog_remove(&s->backlog, g);
    else if (!full)
        backlog_block(&s->backlog, g);
    return full;
}

static void reserve_for_moves(struct scheduler *s)
{
    const void *key;
    size_t n;
    for (size_t it = 0; map_next(&s->moving, &it, &key, &n) != NULL;) {
        CLEANUP(freep) char *name = xstrndup(key, n);
        if (!evacuate_reserve(&s->nodes, name))
            (void)map_dels(&s->moving, name);
    }
}

static bool decide(struct pass *p, Change *c)
{
    struct scheduler *s = CONTAINER_OF(p, struct scheduler, pass);
    if (s->retry)
        backlog_unblock(&s->backlog);
    s->awaits_start = s->awaits_start && !s->retry;
    s->retry = false;
    if (backlog_first(&s->backlog) == NULL)
        return false;
    uint64_t began_ns = metrics_now_ns();
    nodeset_refresh(&s->nodes, loop_wall_ns(s->loop));
    reserve_for_moves(s);
    struct group *g;
    for (size_t looks = 0; looks < LOOKS_MAX && (g = backlog_first(&s->backlog)) != NULL;
         looks += s->nodes.n + 1)
        if (decide_group(s, c, g) || is_full(s, c))
            break;
    volume_edits_commit(&s->edits, c);
    histogram_note(&s->numbers.passes, metrics_now_ns() - began_ns);
    return backlog_first(&s->backlog) != NULL;
}

static void failed(struct pass *p)
{
    queue_all(CONTAINER_OF(p, struct scheduler, pass));
}

struct scheduler *scheduler_new(struct loop *loop, struct store *store)
{
    struct scheduler *s = xcalloc(1, sizeof(*s));
    s->loop = loop;
    s->store = store;
    nodeset_init(&s->nodes, store);
    backlog_init(&s->backlog);
    volume_edits_init(&s->edits, store, loop);
    map_init(&s->moving, 0);
    timer_init(&s->reports_timer, loop, on_reports_late);
    pass_init(&s->pass, loop, store, "scheduler", decide, failed);
    s->watcher =
        (struct store_watcher){.on_event = on_event, .on_commit = on_commit, .on_reset = on_reset};
    store_watch(store, &s->watcher);
    queue_all(s);
    return s;
}

void scheduler_ask_ports(struct scheduler *s, scheduler_port_user user, void *arg)
{
    s->nodes.port_user = user;
    s->nodes.port_user_arg = arg;
}

void scheduler_read_volumes(struct scheduler *s, const struct volume_reports *reports)
{
    s->reports = reports;
}

void scheduler_try_again(struct scheduler *s)
{
    retry(s);
}

void scheduler_free(struct scheduler *s)
{
    if (s == NULL)
        return;
    store_unwatch(s->store, &s->watcher);
    pass_done(&s->pass);
    timer_stop(&s->reports_timer);
    map_done(&s->moving, NULL);
    volume_edits_done(&s->edits);
    backlog_done(&s->backlog);
    nodeset_done(&s->nodes);
    free(s);
}

void scheduler_explain(struct scheduler *s, const struct explain_question *q,
                       struct explanation *ret)
{
    nodeset_refresh(&s->nodes, loop_wall_ns(s->loop));
    explain_task(&s->nodes, q, ret);
}

void scheduler_rebalance(struct scheduler *s, const struct rebalance_question *q,
                         struct rebalance_plan *ret)
{
    nodeset_refresh(&s->nodes, loop_wall_ns(s->loop));
    rebalance_plan(&s->nodes, q, ret);
}

void scheduler_foresee(struct scheduler *s, const struct foreseen *v, size_t n, foreseen_cb each,
                       void *arg)
{
    nodeset_refresh(&s->nodes, loop_wall_ns(s->loop));
    foresee(&s->nodes, v, n, each, arg);
}

const struct scheduler_numbers *scheduler_numbers(const struct scheduler *s)
{
    return &s->numbers;
}
