/* nodeset_test.c - under random changes the views stay equal to the store, and the picker chooses
 * as a plain search over all nodes does. */
#include "common/loop.h"
#include "manager/scheduler/pick.h"
#include "tests/lib/views_check.h"
#include "tests/unit/manager/scheduler/placed.h"

enum { NODES = 9, SERVICES = 3, SLOTS = 6, STEPS = 1500, SEEDS = 6 };

static struct given *g;
static struct nodeset set;
static uint64_t draws;

static size_t draw(size_t below)
{
    draws++;
    return (size_t)(hash_bytes(&draws, sizeof(draws), 0) % below);
}

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    (void)w;
    nodeset_note(&set, e);
}

static const char *some_service(void)
{
    static const char *const names[SERVICES] = {"web", "db", "global"};
    return names[draw(SERVICES)];
}

static const struct node *some_node(void)
{
    const struct node *n = store_next_node(g->store, NULL);
    for (size_t i = draw(store_node_count(g->store)); i > 0; i--)
        n = store_next_node(g->store, n);
    return n;
}

static const struct task *some_task(void)
{
    const struct task *t = store_next_task(g->store, NULL);
    for (size_t i = t != NULL ? draw(store_task_count(g->store)) : 0; i > 0; i--)
        t = store_next_task(g->store, t);
    return t;
}

static ServiceSpec *some_spec(const char *name)
{
    static const char *const constraints[] = {"node.labels.zone==1", "node.labels.rack!=0",
                                              "node.ip==10.0.0.0/29", "node.role==worker",
                                              "node.unknown!=x"};
    ServiceSpec *spec = given_spec(name, SLOTS);
    if (draw(2) == 0)
        reserving(spec, 0.25 * (double)draw(5), GIB / 2 * (int64_t)draw(4));
    if (draw(3) == 0)
        constrained(spec, constraints[draw(ARRAY_SIZE(constraints))]);
    if (draw(2) == 0)
        spread_over(spec, "node.labels.zone");
    if (draw(3) == 0)
        spread_over(spec, draw(4) == 0 ? "node.role" : "node.labels.rack");
    placement_of(spec)->max_replicas = draw(4) == 0 ? 2 : 0;
    if (draw(5) == 0) {
        spec->task->n_host_ports = 1;
        spec->task->host_ports = xcalloc(1, sizeof(PortConfig *));
        PortConfig *port = spec->task->host_ports[0] = xmalloc(sizeof(*port));
        port_config__init(port);
        port->mode = PORT_CONFIG__MODE__HOST;
        port->published_port = port->target_port = 80;
    }
    return spec;
}

static void create_task(Change *c)
{
    const char *name = some_service();
    const struct id none = {0};
    bool is_global = strcmp(name, "global") == 0, has_node = is_global || draw(3) > 0;
    change_create_task(
        c, &(struct new_task){.id = id_new(g->loop),
                              .service_id = the_service(g, name)->id,
                              .slot = is_global ? 0 : 1 + draw(SLOTS),
                              .node_id = has_node ? some_node()->id : none,
                              .state = has_node && draw(4) > 0 ? TASK_STATE__RUNNING
                                                               : TASK_STATE__PENDING,
                              .desired = draw(3) == 0 ? TASK_STATE__READY : TASK_STATE__RUNNING});
}

/* Several things happen to the same tasks in one entry. */
static void change_tasks(void)
{
    static const TaskState states[] = {TASK_STATE__ASSIGNED, TASK_STATE__RUNNING,
                                       TASK_STATE__FAILED, TASK_STATE__FAILED,
                                       TASK_STATE__SHUTDOWN};
    Change *c = given_change(g);
    const struct task *t = some_task();
    for (size_t n = 1 + draw(3); n > 0; n--) {
        size_t what = t != NULL ? draw(9) : 0;
        if (t == NULL || (what < 3 && store_task_count(g->store) < 80))
            create_task(c);
        else if (what == 3)
            change_assign(c, t->id, some_node()->id);
        else if (what == 4)
            change_desire(c, t->id, draw(2) == 0 ? TASK_STATE__RUNNING : TASK_STATE__SHUTDOWN, "");
        else if (what == 5 || what == 6)
            change_advance_task(c, t->id, states[draw(ARRAY_SIZE(states))], "moved", "");
        else
            change_remove_task(c, t->id);
        t = draw(2) == 0 ? t : some_task();
    }
    given_update(g, c);
}

static void add_node(void)
{
    CLEANUP(freep) char *name = xasprintf("n%llu", (unsigned long long)draws++);
    given_node(g, name);
}

static void change_node(void)
{
    struct id id = some_node()->id;
    CLEANUP(freep) char *name = xstrdup(hostname(g, id));
    size_t what = draw(6);
    if (what == 0) {
        Change *c = given_change(g);
        change_remove_node(c, id);
        given_update(g, c);
        add_node();
    } else if (what == 1) {
        given_resources(g, name, (double)(1 + draw(4)), 8 * GIB);
    } else if (what == 2) {
        given_node_state(g, name, draw(2) == 0 ? NODE__STATE__DOWN : NODE__STATE__READY);
    } else {
        given_node_label(g, name, what == 3 ? "rack" : "zone", (char[]){(char)('0' + draw(3)), 0});
    }
}

static void fail_repeatedly(void)
{
    const char *name = some_service();
    CLEANUP(freep) char *host = xstrdup(hostname(g, some_node()->id));
    for (size_t i = 0; i < NODE_FAILURES_MAX; i++)
        given_task(g, name, strcmp(name, "global") == 0 ? 0 : 1, TASK_STATE__FAILED, host);
}

static void change_something(void)
{
    size_t what = draw(100);
    if (what < 10)
        change_node();
    else if (what < 15)
        given_update_service(g, some_spec(some_service()));
    else if (what < 16)
        fail_repeatedly();
    else if (what < 17)
        given_wait(g, 100000);
    else
        change_tasks();
}

/* ---- the plain search */

struct rank {
    bool fails;
    uint64_t of_service, tasks;
};

static bool ranks_before(struct rank a, struct rank b)
{
    if (a.fails != b.fails)
        return b.fails;
    return a.of_service != b.of_service ? a.of_service < b.of_service : a.tasks < b.tasks;
}

/* `key` NULL: each node is by itself. */
static bool are_alike(size_t a, size_t b, const char *key)
{
    if (key == NULL || node_label(set.views[a]->node->o, key) == NULL)
        return key != NULL || a == b;
    return strcmp(node_label(set.views[a]->node->o, key), node_label(set.views[b]->node->o, key)) ==
           0;
}

/* Leaves in the running only the best nodes that are alike by `key`. */
static void narrow(bool *is_in, const struct spec_version *spec, const char *key)
{
    size_t best = NODES;
    struct rank least = {0};
    for (size_t i = 0; i < NODES; i++) {
        struct rank r = {.fails = true, .tasks = key == NULL ? set.views[i]->wanted : 0};
        for (size_t k = 0; k < NODES; k++) {
            if (!is_in[k] || !are_alike(i, k, key))
                continue;
            r.fails = r.fails && node_view_fails(set.views[k], spec);
            r.of_service += node_view_wanted(set.views[k], spec->service_id, 0);
        }
        if (is_in[i] && (best == NODES || ranks_before(r, least))) {
            best = i;
            least = r;
        }
    }
    for (size_t i = 0; i < NODES && best < NODES; i++)
        is_in[i] = is_in[i] && are_alike(i, best, key);
}

static struct node_view *search(const struct wish *w, struct refusals *refusals)
{
    const Placement *p = w->spec->spec->placement;
    bool is_in[NODES];
    *refusals = (struct refusals){0};
    for (size_t i = 0; i < NODES; i++) {
        enum filter_id by = filter_first_refusal(set.views[i], w);
        is_in[i] = by == FILTERS;
        if (!is_in[i])
            refusals->by[by]++;
    }
    for (size_t i = 0; i <= p->n_spread; i++)
        narrow(is_in, w->spec, i < p->n_spread ? p->spread[i] : NULL);
    for (size_t i = 0; i < NODES; i++)
        if (is_in[i])
            return set.views[i];
    return NULL;
}

static void then_picks_as_search(const struct service *svc)
{
    struct wish w;
    struct refusals refusals;
    struct picker *p = NULL;
    wish_init(&w, g->store, svc, svc->spec);
    for (size_t i = 0; i < 12; i++) {
        const struct node_view *expected = search(&w, &refusals);
        /* A picker goes on counting the tasks of a node that has filled up for its branch. */
        if (p != NULL && svc->spec->spec->placement->n_spread > 0 &&
            memcmp(refusals.by, picker_refusals(p)->by, sizeof(refusals.by)) == 0 &&
            refusals.by[FILTER_RESOURCES] + refusals.by[FILTER_HOST_PORTS] +
                    refusals.by[FILTER_MAX_REPLICAS] >
                0)
            picker_free(STEAL(p));
        p = p != NULL ? p : picker_new(&set, &w);
        if (memcmp(refusals.by, picker_refusals(p)->by, sizeof(refusals.by)) != 0 ||
            picker_next(p) != expected)
            ck_abort_msg("draw %llu: pick %zu differs", (unsigned long long)draws, i);
    }
    picker_free(p);
    wish_done(&w);
}

START_TEST(views_and_picks_follow_random_changes)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct store_watcher watcher = {.on_event = on_event};
        draws = seed << 32;
        g = given_new();
        nodeset_init(&set, g->store);
        store_watch(g->store, &watcher);
        for (size_t i = 0; i < NODES; i++)
            add_node();
        given_service_of(g, some_spec("web"));
        given_service_of(g, some_spec("db"));
        given_service_of(g, some_spec("global"));
        for (size_t step = 0; step < STEPS; step++) {
            change_something();
            if (draw(4) == 0)
                ck_assert(nodeset_catch_up(&set));
            if (draw(3) > 0)
                continue;
            ck_assert(nodeset_refresh(&set, loop_wall_ns(g->loop)));
            const char *what = views_differ(&set);
            ck_assert_msg(what == NULL, "draw %llu: %s", (unsigned long long)draws, what);
            then_picks_as_search(the_service(g, some_service()));
            nodeset_roll_back(&set);
        }
        store_unwatch(g->store, &watcher);
        nodeset_done(&set);
        given_free(g);
    }
}
END_TEST

START_TEST(counters_grow_shrink_and_stay_small)
{
    enum { KEYS = 5000 };
    static uint32_t expected[KEYS];
    struct counters c = {0};
    for (uint32_t i = 0; i < 4 * KEYS; i++) {
        uint32_t key = (uint32_t)draw(KEYS);
        if (counters_add(&c, key, 1) != ++expected[key])
            ck_abort_msg("key %u", key);
        if (c.len >= 100 && c.cap * sizeof(*c.slots) >= 15 * (size_t)c.len)
            ck_abort_msg("%u slots for %u keys", c.cap, c.len);
    }
    for (uint32_t key = 0; key < KEYS; key++)
        if (counters_get(&c, key) != expected[key] ||
            counters_add(&c, key, -(int64_t)expected[key]) != 0)
            ck_abort_msg("key %u", key);
    ck_assert_uint_eq(c.cap, 0);
}
END_TEST

UNIT_MAIN("manager/scheduler/views/nodeset", views_and_picks_follow_random_changes,
          counters_grow_shrink_and_stay_small)
