/* jobs.c - what happens around jobs, while the orchestrator, the allocator and the scheduler of
 * whoever leads run them. What must hold is in jobs_oracle.c.
 *
 *     people    create jobs, run them anew with other numbers, remove them; change the history
 *     workers   come, go down, come back, are paused, drained and removed
 *     agents    take their tasks a step further, by what the leader has committed
 *
 * The nodes of managers (swarm.c) take tasks too, and are down while their server is. */
#include <stdio.h>

#include "common/mem.h"
#include "manager/store/change.h"
#include "manager/store/job.h"
#include "proto/task_state.h"
#include "tests/sim/jobs.h"

#define JOBS    3 /* at a time, as the workers */
#define WORKERS 3
#define MS_NS   INT64_C(1000000)

static uint64_t roll(struct sim_jobs *j, uint64_t bound)
{
    return sim_rng_below(&j->sim->rng, bound);
}

/* No id is used twice. */
static struct id new_id(struct sim_jobs *j, uint8_t kind)
{
    j->ids++;
    return (struct id){.b = {kind, (uint8_t)(j->ids >> 8), (uint8_t)j->ids}};
}

/* ---- people ---- */

static ServiceSpec *some_spec(struct sim_jobs *j, char *name, ServiceSpec__Mode mode)
{
    ServiceSpec spec = SERVICE_SPEC__INIT;
    TaskSpec task = TASK_SPEC__INIT;
    ContainerSpec container = CONTAINER_SPEC__INIT;
    RestartPolicy restart = RESTART_POLICY__INIT;
    restart.condition =
        roll(j, 5) == 0 ? RESTART_POLICY__CONDITION__NONE : RESTART_POLICY__CONDITION__ANY;
    restart.max_attempts = roll(j, 3);
    restart.has_delay = true;
    restart.delay_ns = (int64_t)roll(j, 500) * MS_NS;
    container.image = (char *)"busybox";
    task.container = &container;
    task.restart = &restart;
    PortConfig port = PORT_CONFIG__INIT, *ports[] = {&port};
    port.target_port = 80;
    spec.ports = ports;
    spec.n_ports = roll(j, 4) == 0; /* the allocator changes such a job's TaskSpec */
    spec.name = name;
    spec.mode = mode;
    spec.task = &task;
    if (mode == SERVICE_SPEC__MODE__REPLICATED_JOB) {
        spec.max_concurrent = 1 + roll(j, 4);
        spec.total_completions = roll(j, 13);
    }
    return message_copy(&spec.base);
}

static void create_job(struct sim_jobs *j, Change *c)
{
    char name[16];
    Service *o = xmalloc(sizeof(*o));
    service__init(o);
    field_set_id(&o->id, new_id(j, 'j'));
    snprintf(name, sizeof(name), "job%u", j->ids);
    bool is_global = roll(j, 3) == 0;
    o->spec = some_spec(
        j, name, is_global ? SERVICE_SPEC__MODE__GLOBAL_JOB : SERVICE_SPEC__MODE__REPLICATED_JOB);
    job_begin_run(o->spec, NULL, c->at_ns);
    change_put_service(c, o);
}

/* As manager/api/services.c. */
static void run_anew(struct sim_jobs *j, Change *c, const struct service *svc)
{
    Service *o = service_copy(svc->o);
    object_free(o->previous_spec);
    o->previous_spec = o->spec;
    o->spec = some_spec(j, o->spec->name, o->spec->mode);
    job_begin_run(o->spec, o->previous_spec, c->at_ns);
    change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, svc->id, svc->o->version);
    change_put_service(c, o);
}

static void set_history(struct sim_jobs *j, const struct store *s, Change *c)
{
    Cluster first = CLUSTER__INIT;
    struct id id = {.b = {7}};
    first.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    first.feature_level = STORE_FEATURE_LEVEL;
    Cluster *o = cluster_copy(store_cluster(s) != NULL ? store_cluster(s) : &first);
    o->task_history_limit = roll(j, 5);
    change_put_cluster(c, o);
}

static void people_act(struct sim_jobs *j, const struct store *s, Change *c)
{
    const struct service *svc = store_next_service(s, NULL);
    for (uint64_t i = roll(j, JOBS); svc != NULL && (i > 0 || service_is_deleted(svc));
         svc = store_next_service(s, svc))
        i -= !service_is_deleted(svc);
    if (store_cluster(s) == NULL || roll(j, 8) == 0)
        set_history(j, s, c);
    else if (svc == NULL)
        create_job(j, c);
    else if (roll(j, 6) == 0)
        change_remove_service(c, svc->id);
    else
        run_anew(j, c, svc);
}

/* ---- workers ---- */

static bool is_worker(const struct node *n)
{
    return n->id.b[0] == 'w';
}

static void add_worker(struct sim_jobs *j, Change *c)
{
    struct id id = new_id(j, 'w');
    Node o = NODE__INIT;
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription description = NODE_DESCRIPTION__INIT;
    description.hostname = (char *)"worker";
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.spec = &spec;
    o.description = &description;
    o.state = NODE__STATE__READY;
    change_put_node(c, message_copy(&o.base));
}

static void set_state(Change *c, const struct node *n, Node__State state)
{
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = n->o->id;
    r.state = state;
    change_report_node(c, message_copy(&r.base));
}

static void set_availability(Change *c, const struct node *n, NodeSpec__Availability availability)
{
    Node *o = node_copy(n->o);
    o->spec->availability = availability;
    change_require_version(c, OBJECT_KIND__OBJECT_NODE, n->id, n->o->version);
    change_put_node(c, o);
}

static void worker_acts(struct sim_jobs *j, const struct store *s, Change *c)
{
    const struct node *n = store_next_node(s, NULL);
    for (uint64_t i = roll(j, WORKERS); n != NULL && (i > 0 || !is_worker(n));
         n = store_next_node(s, n))
        i -= is_worker(n);
    if (n == NULL)
        add_worker(j, c);
    else if (n->o->state == NODE__STATE__DOWN && roll(j, 4) == 0)
        change_remove_node(c, n->id);
    else if (n->o->state == NODE__STATE__DOWN)
        set_state(c, n, NODE__STATE__READY);
    else if (n->o->spec->availability != NODE_SPEC__AVAILABILITY__ACTIVE && roll(j, 4) != 0)
        set_availability(c, n, NODE_SPEC__AVAILABILITY__ACTIVE);
    else if (roll(j, 2) == 0)
        set_state(c, n, NODE__STATE__DOWN);
    else
        set_availability(c, n, (NodeSpec__Availability)roll(j, 3));
}

/* ---- agents ---- */

/* Its own state: nothing to tell. Who is asked to stop may have ended by itself before. */
static TaskState next_state(struct sim_jobs *j, const struct task *t, int64_t now_ns)
{
    bool must_stop = t->desired > TASK_STATE__COMPLETE;
    if (must_stop && (t->state < TASK_STATE__RUNNING || roll(j, 3) != 0))
        return TASK_STATE__SHUTDOWN;
    if (t->state == TASK_STATE__RUNNING)
        return roll(j, 3) == 0 ? TASK_STATE__FAILED : TASK_STATE__COMPLETE;
    if (t->state < TASK_STATE__READY && roll(j, 12) == 0)
        return TASK_STATE__REJECTED;
    bool is_held = t->desired == TASK_STATE__READY || t->not_before_ns > now_ns;
    return is_held ? TASK_STATE__READY : TASK_STATE__RUNNING;
}

static void agents_act(struct sim_jobs *j, const struct store *s, Change *c)
{
    for (const struct task *t = store_next_task(s, NULL); t != NULL; t = store_next_task(s, t)) {
        const struct node *n = store_node(s, t->node_id);
        if (!task_state_holds_resources(task_state(t)) || n == NULL ||
            n->o->state != NODE__STATE__READY || roll(j, 4) != 0)
            continue;
        TaskStatus status = TASK_STATUS__INIT;
        status.state = next_state(j, t, c->at_ns);
        if (status.state > task_state(t))
            change_report_task(c, t->id, t->node_id, &status);
    }
}

/* ---- all together ---- */

static void act(struct sim_jobs *j, void (*who)(struct sim_jobs *, const struct store *, Change *))
{
    struct sim_server *sv = manager_leader(j->sim);
    if (sv == NULL)
        return;
    Change *c = change_new(manager_wall_ns(sv));
    who(j, manager_store(sv), c);
    if (change_is_empty(c))
        change_free(c);
    else
        store_update(manager_store(sv), c, NULL, NULL);
}

/* Agents go on for ever, the others until the quiet. */
static void on_tick(struct sim *sim, void *arg)
{
    struct sim_jobs *j = arg;
    if (j->is_over)
        return;
    sim_after(sim, 1 + roll(j, 80), NULL, on_tick, j);
    act(j, agents_act);
    if (!j->quiet && roll(j, j->people_every) == 0)
        act(j, people_act);
    if (!j->quiet && roll(j, j->workers_every) == 0)
        act(j, worker_acts);
}

void jobs_begin(struct sim *sim)
{
    struct sim_jobs *j = sim->jobs = xcalloc(1, sizeof(*j));
    j->sim = sim;
    j->people_every = UINT64_C(5) << roll(j, 5);
    j->workers_every = UINT64_C(3) << roll(j, 5);
    map_init(&j->tasks, 0);
    map_init(&j->cells, 0);
    sim_after(sim, 1, NULL, on_tick, j);
}

void jobs_finish(struct sim *sim, uint64_t until_ms)
{
    struct sim_jobs *j = sim->jobs;
    const char *why;
    while ((why = jobs_unfinished(j)) != NULL && sim->now_ms < until_ms)
        sim_run_until(sim, sim->now_ms + 100);
    if (why != NULL)
        sim_end(sim, SIM_STUCK, "%s", why);
    j->is_over = true;
    sim_run_until(sim, sim->now_ms + 2000); /* for followers to hear the last */
    sim_tell(sim, "jobs: %zu tasks in %zu cells", j->tasks.len, j->cells.len);
}
