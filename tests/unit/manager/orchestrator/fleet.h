/* fleet.h - an orchestrator, and a stand-in for the scheduler and the agents that takes many tasks
 * a step further in one change. Time passes turn by turn, and the work of each turn is counted. */
#ifndef TESTS_UNIT_MANAGER_ORCHESTRATOR_FLEET_H
#define TESTS_UNIT_MANAGER_ORCHESTRATOR_FLEET_H

#include <stdio.h>
#include <time.h>

#include "common/log.h"
#include "tests/unit/manager/orchestrator/leading.h"

#define FLEET_ROWS 2000 /* in one change */

struct fleet {
    struct given *g;
    struct orchestrator *o;
    struct store_watcher watcher;
    struct timer timer;
    struct buf nodes; /* ids; tasks go round the first `usable` */
    size_t usable, next_node;
    struct buf changed; /* ids of tasks */
    size_t changed_done;
    const char *crashes; /* the image whose tasks fail as soon as they run, or NULL */
    uint64_t turn_visits_max;
    clock_t began;                  /* what is measured; only ever printed */
    void (*check)(struct fleet *f); /* of every committed state, or NULL */
};

static inline struct id fleet_node(const struct fleet *f, size_t i)
{
    return ((const struct id *)f->nodes.data)[i];
}

static inline TaskState fleet_goes_to(const struct fleet *f, const struct task *t)
{
    if (t->state == TASK_STATE__RUNNING && t->desired == TASK_STATE__COMPLETE)
        return TASK_STATE__COMPLETE;
    if (t->state == TASK_STATE__RUNNING && f->crashes != NULL &&
        strcmp(t->spec->spec->container->image, f->crashes) == 0)
        return TASK_STATE__FAILED;
    return agent_goes_to(f->g, t);
}

static inline void fleet_step(struct fleet *f, Change *c, const struct task *t)
{
    TaskStatus status = TASK_STATUS__INIT;
    status.state = fleet_goes_to(f, t);
    if (t->state == TASK_STATE__PENDING && id_is_none(t->node_id))
        change_assign(c, t->id, fleet_node(f, f->next_node++ % f->usable));
    else if (t->state == TASK_STATE__PENDING)
        change_advance_task(c, t->id, TASK_STATE__ASSIGNED, "", "");
    else if (status.state > task_state(t))
        change_report_task_row(c, t->id, t->node_id, &status);
}

static inline void fleet_on_timer(struct timer *timer)
{
    struct fleet *f = CONTAINER_OF(timer, struct fleet, timer);
    const struct id *ids = (const struct id *)f->changed.data;
    size_t n = f->changed.len / sizeof(*ids);
    Change *c = given_change(f->g);
    for (size_t rows = 0; rows < FLEET_ROWS && f->changed_done < n; rows++) {
        const struct task *t = store_task(f->g->store, ids[f->changed_done++]);
        if (t != NULL)
            fleet_step(f, c, t);
    }
    store_update(f->g->store, c, NULL, NULL);
    if (f->changed_done < n)
        timer_start(timer, 1);
    else
        f->changed.len = f->changed_done = 0;
}

static inline void fleet_on_event(struct store_watcher *w, const struct store_event *e)
{
    struct fleet *f = CONTAINER_OF(w, struct fleet, watcher);
    if (e->kind != OBJECT_KIND__OBJECT_TASK || task_state_is_over(e->state))
        return;
    buf_add(&f->changed, &e->id, sizeof(e->id));
    if (!timer_running(&f->timer))
        timer_start(&f->timer, 1);
}

static inline void fleet_on_commit(struct store_watcher *w, uint64_t index)
{
    struct fleet *f = CONTAINER_OF(w, struct fleet, watcher);
    (void)index;
    if (f->check != NULL)
        f->check(f);
}

static inline void fleet_init(struct fleet *f, size_t nodes)
{
    log_set_level(LOG_ERROR);
    *f = (struct fleet){.g = given_new(), .usable = nodes};
    for (size_t i = 0; i < nodes; i++) {
        char name[24];
        snprintf(name, sizeof(name), "n%zu", i);
        struct id id = given_node(f->g, name);
        buf_add(&f->nodes, &id, sizeof(id));
    }
    timer_init(&f->timer, f->g->loop, fleet_on_timer);
    f->watcher = (struct store_watcher){.on_event = fleet_on_event, .on_commit = fleet_on_commit};
    store_watch(f->g->store, &f->watcher);
    f->o = orchestrator_new(f->g->loop, f->g->store);
}

static inline void fleet_done(struct fleet *f)
{
    orchestrator_free(f->o);
    store_unwatch(f->g->store, &f->watcher);
    timer_stop(&f->timer);
    buf_done(&f->nodes);
    buf_done(&f->changed);
    given_free(f->g);
}

/* False: nothing is due within a minute. */
static inline bool fleet_turn(struct fleet *f)
{
    uint64_t before = store_visits(f->g->store);
    bool has_run = loop_manual_turn(f->g->loop, loop_now_ms(f->g->loop) + 60000);
    uint64_t visits = store_visits(f->g->store) - before;
    f->turn_visits_max = visits > f->turn_visits_max ? visits : f->turn_visits_max;
    return has_run;
}

/* Until all is at rest. Returns the visits of the orchestrator, the store and the fleet. */
static inline uint64_t fleet_run(struct fleet *f)
{
    uint64_t before = store_visits(f->g->store);
    while (fleet_turn(f))
        continue;
    return store_visits(f->g->store) - before;
}

/* Proposes that the last `n` usable nodes are in this state. */
static inline void fleet_report_nodes(struct fleet *f, size_t n, Node__State state)
{
    Change *c = given_change(f->g);
    for (size_t i = f->usable - n; i < f->usable; i++) {
        NodeReport *r = xmalloc(sizeof(*r));
        node_report__init(r);
        field_set_id(&r->node_id, fleet_node(f, i));
        r->state = state;
        change_report_node(c, r);
    }
    store_update(f->g->store, c, NULL, NULL);
}

#endif
