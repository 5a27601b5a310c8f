/* orchestrator.c - see orchestrator.h. What is marked, and when; the decisions are next door. */
#include "manager/orchestrator/orchestrator.h"

#include "common/mem.h"
#include "manager/orchestrator/cell.h"
#include "manager/orchestrator/global.h"
#include "manager/orchestrator/job.h"
#include "manager/orchestrator/marks.h"
#include "manager/orchestrator/node_fit.h"
#include "manager/orchestrator/outage.h"
#include "manager/orchestrator/replicated.h"
#include "manager/store/rules/attachment.h"
#include "manager/store/rules/job.h"
#include "manager/store/rules/node_status.h"
#include "manager/store/rules/pass.h"
#include "manager/store/rules/relocation.h"
#include "manager/store/rules/rollout.h"
#include "manager/store/rules/succession.h"
#include "manager/store/store.h"
#include "manager/store/volumes/volume_pause.h"
#include "proto/task_state.h"

struct orchestrator {
    struct loop *loop;
    struct store *store;
    struct store_watcher watcher;
    struct pass pass;
    struct marks marks;
    struct map sleeping; /* service id -> itself: looked at again when `wake` fires */
    struct map stranded; /* the same: when a node changes, for tasks have no other (outage.h) */
    struct timer wake;
    uint64_t wake_ms; /* when it is due */
};

static void mark_service(struct orchestrator *o, struct id service_id)
{
    marks_service(&o->marks, service_id);
    pass_mark(&o->pass);
}

/* The cell that a task of the service is in; all of the service while it is being updated, for the
 * update goes by what is true of all its cells, and so does whose turn it is in a replicated job.
 */
static void mark_cell(struct orchestrator *o, struct id service_id, uint64_t slot,
                      struct id node_id)
{
    const struct service *svc = store_service(o->store, service_id);
    if (svc == NULL)
        return;
    bool takes_turns = svc->o->spec->mode == SERVICE_SPEC__MODE__REPLICATED_JOB;
    if (!service_is_deleted(svc) && (takes_turns || rollout_is_under_way(svc->o)))
        marks_service(&o->marks, service_id);
    else
        marks_cell(&o->marks, service_id, slot, slot == 0 ? node_id : (struct id){0});
    pass_mark(&o->pass);
}

/* Marks the services of a set, and empties it. */
static void mark_services_of(struct orchestrator *o, struct map *set)
{
    size_t it = 0;
    const void *key;
    while (map_next(set, &it, &key, NULL) != NULL) {
        struct id id;
        memcpy(id.b, key, ID_BYTES);
        (void)map_del(set, id.b, ID_BYTES);
        mark_service(o, id);
    }
}

static void mark_all(struct orchestrator *o)
{
    for (const struct service *svc = store_next_service(o->store, NULL); svc != NULL;
         svc = store_next_service(o->store, svc))
        mark_service(o, svc->id);
}

/* The scheduler's change was on its way while the node went down or was drained: that news found
 * no task there, and a node that is down will bring no other. */
static bool has_come_too_late(const struct orchestrator *o, const struct store_event *e)
{
    bool is_assigned = (e->changed & CHANGED_STATE) != 0 && e->state == TASK_STATE__ASSIGNED;
    const struct task *t = is_assigned ? store_task(o->store, e->id) : NULL;
    return t != NULL && node_fit(store_node(o->store, t->node_id), t->spec->spec) >= NODE_UNFIT;
}

static void on_task_event(struct orchestrator *o, const struct store_event *e)
{
    /* On its way up a task needs nothing from us, unless it is held. */
    const struct task *ready = e->state == TASK_STATE__READY ? store_task(o->store, e->id) : NULL;
    bool moved = (e->changed & CHANGED_STATE) != 0 &&
                 (e->state == TASK_STATE__RUNNING || task_state_is_over(e->state) ||
                  (ready != NULL && task_is_held(ready)));
    /* But for one that we have not made: it is waited for, and not for ever; and it may keep a slot
     * in use that we have given up before we knew of it. */
    const struct task *made = e->type == STORE_CREATED ? store_task(o->store, e->id) : NULL;
    if (made != NULL && task_is_relocated(made))
        mark_service(o, e->service_id);
    else if (e->type == STORE_REMOVED || moved || (e->changed & CHANGED_DESIRED) != 0 ||
             has_come_too_late(o, e))
        mark_cell(o, e->service_id, e->slot, e->node_id);
}

static void on_node_event(struct orchestrator *o, const struct store_event *e)
{
    const struct node *n = store_node(o->store, e->id);
    if (e->type == STORE_UPDATED && (n == NULL || !node_is_shutting_down(n)) &&
        (e->changed & (CHANGED_SPEC | CHANGED_STATE | CHANGED_DESCRIPTION)) == 0)
        return;
    mark_services_of(o, &o->stranded);
    for (const struct task *t = store_tasks_on(o->store, e->id); t != NULL;
         t = store_next_of_node(o->store, t)) {
        const struct service *svc = store_service(o->store, t->spec->service_id);
        if (task_is_live(t) && t->spec != svc->spec)
            mark_service(o, svc->id); /* it has missed an update, which only all cells can begin */
        else
            mark_cell(o, svc->id, t->slot, t->node_id);
    }
    for (const struct service *svc = store_next_service(o->store, NULL); svc != NULL;
         svc = store_next_service(o->store, svc))
        if (spec_is_global(svc->o->spec))
            mark_cell(o, svc->id, 0, e->id);
}

/* A claim may have been released, or a move has reached its next step. */
static void on_volume_event(struct orchestrator *o, const struct store_event *e)
{
    const VolumeRecord *r = volume_record(o->store, e->name);
    for (size_t i = 0; r != NULL && i < r->n_claims; i++) {
        const struct service *svc = store_service_named(o->store, r->claims[i]->service);
        if (svc != NULL && !spec_is_global(svc->o->spec))
            mark_cell(o, svc->id, r->claims[i]->slot, (struct id){0});
    }
    for (const struct service *svc = store_next_service(o->store, NULL); svc != NULL;
         svc = store_next_service(o->store, svc))
        for (const struct spec_version *v = svc->specs; v != NULL; v = v->next)
            if (volume_pause_applies(svc, v->spec, e->name))
                mark_service(o, svc->id);
}

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    struct orchestrator *o = CONTAINER_OF(w, struct orchestrator, watcher);
    if (e->kind == OBJECT_KIND__OBJECT_TASK)
        on_task_event(o, e);
    else if (e->kind == OBJECT_KIND__OBJECT_NODE)
        on_node_event(o, e);
    else if (e->kind == OBJECT_KIND__OBJECT_RESOURCE && e->resource == RESOURCE__KIND__VOLUME)
        on_volume_event(o, e);
    else if (e->kind == OBJECT_KIND__OBJECT_SERVICE && e->type != STORE_REMOVED)
        mark_service(o, e->id);
}

static void on_reset(struct store_watcher *w)
{
    mark_all(CONTAINER_OF(w, struct orchestrator, watcher));
}

/* Tasks of a deleted service are only waited for, to be forgotten. True: once more. */
static bool decide_deleted(struct deciding *d, const struct service *svc)
{
    struct cell cell = {.svc = svc};
    for (const struct task *t = store_service_tasks(d->store, svc);
         t != NULL && !deciding_is_full(d); t = store_next_of_service(d->store, t)) {
        cell_clear(&cell);
        cell.key = (struct cell_key){.slot = t->slot, .node_id = t->node_id};
        cell_add(&cell, t);
        (void)cell_decide(d, &cell, CELL_REMOVED, NULL);
    }
    cell_done(&cell);
    return deciding_is_full(d);
}

/* It is its node's to end, also while that is drained or down; nothing takes its place. */
static void decide_attachment(struct deciding *d, const struct service *svc)
{
    const struct task *t = store_service_tasks(d->store, svc);
    const struct node *n = t != NULL ? store_node(d->store, t->node_id) : NULL;
    if (n == NULL || n->o->left || !task_is_live(t))
        attachment_remove(d->change, d->store, svc);
}

static bool decide_whole(struct deciding *d, const struct service *svc)
{
    if (service_is_deleted(svc))
        return decide_deleted(d, svc);
    switch (svc->o->spec->mode) {
    case SERVICE_SPEC__MODE__REPLICATED:
        return replicated_decide(d, svc);
    case SERVICE_SPEC__MODE__GLOBAL:
    case SERVICE_SPEC__MODE__GLOBAL_JOB:
        return global_decide(d, svc);
    case SERVICE_SPEC__MODE__REPLICATED_JOB:
        return job_decide_replicated(d, svc);
    default:
        return false;
    }
}

/* A cell of a deleted service, or a single one of any other. */
static void decide_cell(struct deciding *d, const struct service *svc, const struct cell_key *key)
{
    if (key->slot != 0)
        replicated_decide_slot(d, svc, key->slot);
    else if (spec_is_global(svc->o->spec))
        global_decide_node(d, svc, key->node_id);
}

static bool decide_cells(struct deciding *d, const struct service *svc, struct service_mark *mark)
{
    size_t done = 0;
    while (done < mark->n_cells && !deciding_is_full(d))
        decide_cell(d, svc, &mark->cells[done++]);
    mark->n_cells -= done;
    memmove(mark->cells, mark->cells + done, mark->n_cells * sizeof(*mark->cells));
    return mark->n_cells > 0;
}

static void sleep_until(struct orchestrator *o, struct id service_id, int64_t until_ns)
{
    int64_t wait_ns = until_ns - loop_wall_ns(o->loop);
    uint64_t wait_ms = wait_ns > 0 ? (uint64_t)wait_ns / 1000000 + 1 : 1;
    (void)map_set(&o->sleeping, service_id.b, ID_BYTES, o);
    uint64_t due_ms = loop_now_ms(o->loop) + wait_ms;
    if (timer_running(&o->wake) && o->wake_ms <= due_ms)
        return;
    o->wake_ms = due_ms;
    timer_start(&o->wake, wait_ms);
}

static void on_wake(struct timer *t)
{
    struct orchestrator *o = CONTAINER_OF(t, struct orchestrator, wake);
    mark_services_of(o, &o->sleeping);
}

static bool decide(struct pass *p, Change *c)
{
    struct orchestrator *o = CONTAINER_OF(p, struct orchestrator, pass);
    const Cluster *cluster = store_cluster(o->store);
    struct outage outage = {0};
    struct deciding d = {.store = o->store,
                         .outage = &outage,
                         .loop = o->loop,
                         .change = c,
                         .now_ns = loop_wall_ns(o->loop),
                         .history_limit = cluster != NULL ? cluster->task_history_limit : 5};
    if (d.history_limit > DECIDING_HISTORY_MAX)
        d.history_limit = DECIDING_HISTORY_MAX;
    struct service_mark *mark;
    while (!deciding_is_full(&d) && (mark = marks_first(&o->marks)) != NULL) {
        const struct service *svc = store_service(o->store, mark->service_id);
        bool more = false;
        size_t bytes = change_bytes(c);
        d.wake_ns = 0;
        outage.awaits_node = false;
        if (svc != NULL && service_is_attachment(svc))
            decide_attachment(&d, svc);
        else if (svc != NULL)
            more = mark->whole ? decide_whole(&d, svc) : decide_cells(&d, svc, mark);
        /* Who has paused, aborted or superseded an update meanwhile loses no further task to it. */
        if (change_bytes(c) > bytes && !service_is_deleted(svc) &&
            (rollout_is_under_way(svc->o) || rollout_is_paused(svc->o)))
            change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, svc->id, svc->o->version);
        if (d.wake_ns != 0)
            sleep_until(o, mark->service_id, d.wake_ns);
        if (outage.awaits_node)
            (void)map_set(&o->stranded, mark->service_id.b, ID_BYTES, o);
        if (!more)
            marks_remove(&o->marks, mark);
    }
    return !marks_empty(&o->marks);
}

static void failed(struct pass *p)
{
    mark_all(CONTAINER_OF(p, struct orchestrator, pass));
}

struct orchestrator *orchestrator_new(struct loop *loop, struct store *store)
{
    struct orchestrator *o = xcalloc(1, sizeof(*o));
    o->loop = loop;
    o->store = store;
    marks_init(&o->marks);
    map_init(&o->sleeping, 0);
    map_init(&o->stranded, 0);
    timer_init(&o->wake, loop, on_wake);
    pass_init(&o->pass, loop, store, "orchestrator", decide, failed);
    o->watcher = (struct store_watcher){.on_event = on_event, .on_reset = on_reset};
    store_watch(store, &o->watcher);
    mark_all(o);
    return o;
}

void orchestrator_free(struct orchestrator *o)
{
    if (o == NULL)
        return;
    store_unwatch(o->store, &o->watcher);
    pass_done(&o->pass);
    timer_stop(&o->wake);
    marks_done(&o->marks);
    map_done(&o->sleeping, NULL);
    map_done(&o->stranded, NULL);
    free(o);
}
