/* service_queue.c - see service_queue.h. */
#include "manager/orchestrator/work/service_queue.h"

#include "common/mem.h"
#include "manager/store/focus.h"
#include "manager/store/job.h"
#include "manager/volumes/state/sharers.h"
#include "manager/volumes/state/volume_pause.h"

#define PASSED_OVER_MAX 3u
/* All sleeping cells of a service wake together, so many of them wake less often. */
#define WAKES_PER_MS 200u

struct entry {
    struct id id;
    struct service_queue *owner;
    struct service_work work;
    struct list queued, of_globals, of_stranded, of_change;
    enum urgency urgency; /* of its queue */
    struct timer wake;
    uint64_t wake_ms, rests_until_ms;
};

void service_queue_init(struct service_queue *q, const struct store *store, struct loop *loop,
                        struct pass *pass)
{
    *q = (struct service_queue){.store = store, .loop = loop, .pass = pass};
    map_init(&q->services, 0);
    for (size_t i = 0; i < URGENCIES; i++)
        list_init(&q->queues[i]);
    list_init(&q->globals);
    list_init(&q->stranded);
    list_init(&q->in_change);
}

static void entry_free(void *p)
{
    struct entry *e = p;
    if (e == NULL)
        return;
    list_remove(&e->queued);
    list_remove(&e->of_globals);
    list_remove(&e->of_stranded);
    list_remove(&e->of_change);
    timer_stop(&e->wake);
    service_work_done(&e->work);
    free(e);
}

void service_queue_done(struct service_queue *q)
{
    map_done(&q->services, entry_free);
}

static void move_to(struct list *queues, struct entry *e, enum urgency urgency)
{
    list_remove(&e->queued);
    list_add_tail(&queues[urgency], &e->queued);
    e->urgency = urgency;
}

/* Its real urgency is worked out once per pass, and not for each event. */
static void enqueue(struct entry *e)
{
    if (list_empty(&e->queued) || e->urgency == URGENCY_BACKGROUND)
        move_to(e->owner->queues, e, URGENCY_SMALL);
    pass_mark(e->owner->pass);
}

static void on_wake(struct timer *t)
{
    struct entry *e = CONTAINER_OF(t, struct entry, wake);
    e->rests_until_ms = loop_now_ms(t->loop) + e->work.sleeping.n / WAKES_PER_MS;
    service_work_wake(&e->work);
    enqueue(e);
}

static void note_mode(struct entry *e, const struct service *svc)
{
    list_remove(&e->of_globals);
    if (spec_is_global(svc->o->spec))
        list_add_tail(&e->owner->globals, &e->of_globals);
}

/* NULL: the service is gone. */
static struct entry *entry_of(struct service_queue *q, struct id service_id)
{
    struct entry *e = map_get(&q->services, service_id.b, ID_BYTES);
    const struct service *svc = e == NULL ? store_service(q->store, service_id) : NULL;
    if (svc == NULL)
        return e;
    e = xcalloc(1, sizeof(*e));
    e->id = service_id;
    e->owner = q;
    service_work_init(&e->work, svc);
    list_init(&e->queued);
    list_init(&e->of_globals);
    list_init(&e->of_stranded);
    list_init(&e->of_change);
    timer_init(&e->wake, q->loop, on_wake);
    note_mode(e, svc);
    (void)map_set(&q->services, service_id.b, ID_BYTES, e);
    move_to(q->queues, e, service_work_urgency(&e->work, q->store, svc));
    pass_mark(q->pass);
    return e;
}

void service_queue_meet(struct service_queue *q, struct id service_id)
{
    (void)entry_of(q, service_id);
}

void service_queue_on_service_event(struct service_queue *q, const struct store_event *event)
{
    if (event->type == STORE_REMOVED) {
        entry_free(map_del(&q->services, event->id.b, ID_BYTES));
        return;
    }
    const struct service *svc = store_service(q->store, event->id);
    struct entry *e = svc != NULL ? entry_of(q, event->id) : NULL;
    if (e == NULL)
        return;
    note_mode(e, svc);
    service_work_changed(&e->work);
    enqueue(e);
}

void service_queue_touch(struct service_queue *q, struct id service_id, struct cell_key key)
{
    struct entry *e = map_get(&q->services, service_id.b, ID_BYTES);
    if (e != NULL)
        service_work_touch(&e->work, key);
}

static void mark_entry(struct entry *e, struct mark mark)
{
    service_work_mark(&e->work, e->owner->store, mark);
    enqueue(e);
}

void service_queue_mark(struct service_queue *q, struct id service_id, struct mark mark)
{
    struct entry *e = entry_of(q, service_id);
    if (e != NULL)
        mark_entry(e, mark);
}

void service_queue_mark_counted(struct service_queue *q, struct id service_id, struct cell_key key)
{
    struct entry *e = map_get(&q->services, service_id.b, ID_BYTES);
    if (e != NULL && e->work.slot_counts != NULL)
        mark_entry(e, (struct mark){.key = key});
}

void service_queue_mark_start(struct service_queue *q, struct id service_id, struct cell_key key)
{
    const struct service *svc = store_service(q->store, service_id);
    struct entry *e = svc != NULL ? entry_of(q, service_id) : NULL;
    if (e != NULL &&
        (e->work.slot_counts != NULL || !service_work_ignores_starts(&e->work, q->store, svc)))
        mark_entry(e, (struct mark){.key = key});
    service_queue_mark_sharers(q, svc);
}

void service_queue_mark_sharers(struct service_queue *q, const struct service *svc)
{
    if (svc == NULL || !sharers_may_have_directory(svc->o->spec))
        return;
    CLEANUP(sharers_done) struct sharers g = sharers_of(q->store, svc->o->spec);
    for (size_t i = 0; i < g.n && g.directory != NULL; i++) {
        const struct service *other = store_service_named(q->store, g.v[i]->name);
        for (const struct task *t = other != NULL ? store_service_tasks(q->store, other) : NULL;
             t != NULL; t = store_next_of_service(q->store, t))
            if (t->desired == TASK_STATE__RUNNING && !spec_is_global(g.v[i]))
                service_queue_mark(q, other->id, (struct mark){.key.slot = t->slot});
    }
}

void service_queue_mark_globals(struct service_queue *q, struct id node_id)
{
    LIST_FOR_EACH(e, &q->globals, struct entry, of_globals) {
        mark_entry(e, (struct mark){.key.node_id = node_id, .is_by_node = true});
        store_add_visits(q->store, 1);
    }
}

void service_queue_mark_volume(struct service_queue *q, const char *name)
{
    LIST_FOR_EACH(e, &q->globals, struct entry, of_globals) {
        const struct service *svc = store_service(q->store, e->id);
        for (const struct spec_version *v = svc != NULL ? svc->specs : NULL; v != NULL;
             v = v->next) {
            if (volume_pause_applies(svc, v->spec, name)) {
                service_work_restart(&e->work);
                enqueue(e);
            }
        }
    }
}

void service_queue_mark_stranded(struct service_queue *q)
{
    LIST_FOR_EACH(e, &q->stranded, struct entry, of_stranded) {
        list_remove(&e->of_stranded); /* until its turn has found no node */
        enqueue(e);
    }
}

void service_queue_failed(struct service_queue *q)
{
    LIST_FOR_EACH(e, &q->in_change, struct entry, of_change) {
        list_remove(&e->of_change);
        service_work_failed(&e->work);
        enqueue(e);
    }
}

static void sleep_until(struct entry *e, int64_t until_ns)
{
    struct loop *loop = e->owner->loop;
    int64_t wait_ns = until_ns - loop_wall_ns(loop);
    uint64_t now_ms = loop_now_ms(loop);
    uint64_t due_ms = now_ms + (wait_ns > 0 ? (uint64_t)wait_ns / 1000000 : 0) + 1;
    due_ms = due_ms > e->rests_until_ms ? due_ms : e->rests_until_ms;
    if (timer_running(&e->wake) && e->wake_ms <= due_ms)
        return;
    e->wake_ms = due_ms;
    timer_start(&e->wake, due_ms - now_ms);
}

/* The first queue from `from` on that has a service and was passed over `passes` times. */
static enum urgency first_waiting(const struct service_queue *q, enum urgency from, uint32_t passes)
{
    while (from < URGENCIES && (list_empty(&q->queues[from]) || q->passed_over[from] < passes))
        from++;
    return from;
}

/* URGENCIES: all are empty. Small services yield only if they alone have filled many passes. */
static enum urgency next_queue(const struct service_queue *q)
{
    enum urgency starving = first_waiting(q, URGENCY_LIGHT, 4 * PASSED_OVER_MAX);
    if (starving != URGENCIES)
        return starving;
    if (!list_empty(&q->queues[URGENCY_SMALL]))
        return URGENCY_SMALL;
    enum urgency overdue = first_waiting(q, URGENCY_LIGHT, PASSED_OVER_MAX);
    return overdue != URGENCIES ? overdue : first_waiting(q, URGENCY_LIGHT, 0);
}

/* `later`: the queues of the next pass. */
static void take_turn(struct deciding *d, struct entry *e, const struct service *svc,
                      struct list *later)
{
    CLEANUP(focus_end) struct focus focus = focus_begin(d->store, svc->id);
    struct service_queue *q = e->owner;
    size_t bytes = change_bytes(d->change);
    list_remove(&e->queued);
    if (service_work_decide(d, &e->work, svc))
        move_to(later, e, service_work_urgency(&e->work, q->store, svc));
    if (change_bytes(d->change) > bytes)
        list_add_tail(&q->in_change, &e->of_change);
    if (d->wake_ns != 0)
        sleep_until(e, d->wake_ns);
    if (e->work.outage.awaits_node && list_empty(&e->of_stranded))
        list_add_tail(&q->stranded, &e->of_stranded);
}

bool service_queue_decide(struct service_queue *q, struct deciding *d)
{
    struct list later[URGENCIES];
    bool was_served[URGENCIES] = {false}, has_begun = false;
    for (size_t i = 0; i < URGENCIES; i++)
        list_init(&later[i]);
    LIST_FOR_EACH(e, &q->in_change, struct entry, of_change)
        list_remove(&e->of_change);
    enum urgency queue;
    while ((queue = next_queue(q)) != URGENCIES && !(has_begun && deciding_is_full(d))) {
        struct entry *e = LIST_ENTRY(q->queues[queue].next, struct entry, queued);
        const struct service *svc = store_service(q->store, e->id);
        enum urgency urgency = service_work_urgency(&e->work, q->store, svc);
        if (urgency > queue) {
            move_to(q->queues, e, urgency);
            continue;
        }
        take_turn(d, e, svc, later);
        was_served[queue] = has_begun = true;
    }
    for (size_t i = 0; i < URGENCIES; i++) {
        q->passed_over[i] = was_served[i] || list_empty(&q->queues[i]) ? 0 : q->passed_over[i] + 1;
        list_splice(&q->queues[i], &later[i]);
    }
    return next_queue(q) != URGENCIES;
}
