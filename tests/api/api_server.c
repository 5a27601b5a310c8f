/* api_server.c - the cluster half of the API on a unix socket, over a store with a loopback for
 * raft: for pointing real docker clients at it.
 *
 *     api_server SOCKET
 *
 * Two nodes are given, "m1" (a manager, the leader) and "w1". There is no orchestrator: what
 * follows a change of a service happens at once, here: replicas appear, running, and go. */
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <uv.h>

#include "common/err.h"
#include "common/http/http_server.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/api/api.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/lib/fake_subnets.h"
#include "tests/lib/loopback.h"

struct server {
    struct loop *loop;
    struct store *store;
    struct loopback *loopback;
    struct api *api;
    struct store_watcher watcher;
    struct defer reconcile;
    struct id manager, worker;
};

/* ---------------------------------------------------------------- what the API asks */

static bool is_leader(void *arg)
{
    (void)arg;
    return true;
}

static const char *leader_addr(void *arg)
{
    (void)arg;
    return "10.0.0.1:2377";
}

static struct id node_id(void *arg)
{
    struct server *s = arg;
    return s->manager;
}

static char *new_token(void *arg, NodeSpec__Role role)
{
    struct server *s = arg;
    (void)role;
    return xasprintf("SWMTKN-1-%s-%s", id_text(id_new(s->loop)).s, id_text(id_new(s->loop)).s);
}

static bool would_lose_quorum(void *arg, const struct node *n)
{
    (void)arg;
    (void)n;
    return false;
}

static bool is_reachable(void *arg, const struct node *n)
{
    (void)arg;
    (void)n;
    return true;
}

static int allocate_network(void *arg, Network *n, bool wants_ipv6, struct err *e)
{
    const struct server *s = arg;
    (void)wants_ipv6, (void)e;
    fake_subnets(s->store, n);
    return 0;
}

static const struct api_ops ops = {.is_leader = is_leader,
                                   .leader_addr = leader_addr,
                                   .leader_id = node_id,
                                   .node_id = node_id,
                                   .new_token = new_token,
                                   .would_lose_quorum = would_lose_quorum,
                                   .is_reachable = is_reachable,
                                   .allocate_network = allocate_network};

/* ---------------------------------------------------------------- orchestration in two screens */

static void run_slot(struct server *s, Change *c, const struct service *svc, uint64_t slot)
{
    struct new_task t = {.id = id_new(s->loop),
                         .service_id = svc->id,
                         .slot = slot,
                         .node_id = slot % 2 == 0 ? s->worker : s->manager,
                         .state = TASK_STATE__ASSIGNED,
                         .desired = TASK_STATE__RUNNING};
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__RUNNING;
    status.at_ns = loop_wall_ns(s->loop);
    status.message = (char *)"started";
    change_create_task(c, &t);
    change_report_task(c, t.id, t.node_id, &status);
}

/* The newest task of a slot that is wanted and of the present spec; others are stopped. */
static void reconcile_service(struct server *s, Change *c, const struct service *svc)
{
    uint64_t replicas = service_is_deleted(svc) ? 0 : svc->o->spec->replicas;
    for (const struct task *t = store_service_tasks(s->store, svc); t != NULL;
         t = store_next_of_service(s->store, t)) {
        bool is_stale = t->spec != svc->spec || t->slot > replicas;
        if (service_is_deleted(svc))
            change_remove_task(c, t->id);
        else if (is_stale && task_desired(t) <= TASK_STATE__RUNNING)
            change_desire(c, t->id, TASK_STATE__SHUTDOWN, NULL);
        TaskStatus status = TASK_STATUS__INIT;
        status.state = TASK_STATE__SHUTDOWN;
        status.at_ns = loop_wall_ns(s->loop);
        if (is_stale && task_state(t) == TASK_STATE__RUNNING)
            change_report_task(c, t->id, t->node_id, &status);
    }
    for (uint64_t slot = 1; slot <= replicas; slot++) {
        bool has_one = false;
        for (const struct task *t = store_slot_tasks(s->store, svc, slot); t != NULL;
             t = store_next_of_slot(s->store, t))
            has_one = has_one || (t->spec == svc->spec && task_desired(t) <= TASK_STATE__RUNNING);
        if (!has_one)
            run_slot(s, c, svc, slot);
    }
    const UpdateStatus *u = svc->o->update_status;
    if (u == NULL || service_is_deleted(svc) ||
        (u->state != UPDATE_STATUS__STATE__UPDATING &&
         u->state != UPDATE_STATUS__STATE__ROLLBACK_STARTED))
        return;
    bool is_update = u->state == UPDATE_STATUS__STATE__UPDATING;
    UpdateStatus done = UPDATE_STATUS__INIT;
    done.state =
        is_update ? UPDATE_STATUS__STATE__COMPLETED : UPDATE_STATUS__STATE__ROLLBACK_COMPLETED;
    done.started_at_ns = u->started_at_ns;
    done.completed_at_ns = loop_wall_ns(s->loop);
    done.message = (char *)(is_update ? "update completed" : "rollback completed");
    change_update_status(c, svc->id, &done);
}

static void on_reconcile(struct defer *d)
{
    struct server *s = CONTAINER_OF(d, struct server, reconcile);
    Change *c = change_new(loop_wall_ns(s->loop));
    for (const struct service *svc = store_next_service(s->store, NULL); svc != NULL;
         svc = store_next_service(s->store, svc))
        reconcile_service(s, c, svc);
    if (change_is_empty(c))
        change_free(c);
    else
        store_update(s->store, c, NULL, NULL);
}

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    struct server *s = CONTAINER_OF(w, struct server, watcher);
    if (e->kind == OBJECT_KIND__OBJECT_SERVICE)
        defer_call(&s->reconcile);
}

/* ---------------------------------------------------------------- set-up */

static struct id put_node(struct server *s, Change *c, const char *hostname, NodeSpec__Role role)
{
    struct id id = id_new(s->loop);
    Node o = NODE__INIT;
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription description = NODE_DESCRIPTION__INIT;
    Platform platform = PLATFORM__INIT;
    Resources resources = RESOURCES__INIT;
    EngineDescription engine = ENGINE_DESCRIPTION__INIT;
    o.id = (ProtobufCBinaryData){.len = ID_BYTES, .data = id.b};
    o.spec = &spec;
    o.description = &description;
    spec.role = role;
    description.hostname = (char *)hostname;
    description.platform = &platform;
    description.resources = &resources;
    description.engine = &engine;
    platform.architecture = (char *)"x86_64";
    platform.os = (char *)"linux";
    resources.nano_cpus = INT64_C(4000000000);
    resources.memory_bytes = INT64_C(8) << 30;
    engine.version = (char *)SWARM_VERSION;
    o.state = NODE__STATE__READY;
    o.addr = (char *)(role == NODE_SPEC__ROLE__MANAGER ? "10.0.0.1" : "10.0.0.2");
    if (role == NODE_SPEC__ROLE__MANAGER) {
        o.raft_id = 1;
        o.manager_addr = (char *)"10.0.0.1:2377";
        o.membership = NODE__MEMBERSHIP__VOTER;
    }
    change_put_node(c, node_copy(&o));
    return id;
}

static void fill(struct server *s)
{
    Cluster *cluster = xmalloc(sizeof(*cluster));
    cluster__init(cluster);
    field_set_id(&cluster->id, id_new(s->loop));
    cluster->feature_level = STORE_FEATURE_LEVEL;
    cluster->task_history_limit = 5;
    cluster->subnet_size = 24;
    cluster->data_path_port = 4789;
    cluster->ca = xmalloc(sizeof(*cluster->ca));
    root_ca__init(cluster->ca);
    CLEANUP(freep) char *worker = new_token(s, NODE_SPEC__ROLE__WORKER);
    CLEANUP(freep) char *manager = new_token(s, NODE_SPEC__ROLE__MANAGER);
    field_set(&cluster->ca->join_token_worker, worker);
    field_set(&cluster->ca->join_token_manager, manager);
    Change *c = change_new(loop_wall_ns(s->loop));
    change_put_cluster(c, cluster);
    s->manager = put_node(s, c, "m1", NODE_SPEC__ROLE__MANAGER);
    s->worker = put_node(s, c, "w1", NODE_SPEC__ROLE__WORKER);
    store_update(s->store, c, NULL, NULL);
}

static void on_closed(void *arg)
{
    uv_stop(arg);
}

static void on_signal(uv_signal_t *h, int signum)
{
    struct server *s = h->data;
    (void)signum;
    uv_close((uv_handle_t *)h, NULL);
    api_close(s->api, on_closed, h->loop);
}

int main(int argc, char **argv)
{
    struct server s = {0};
    struct err e = {0};
    uv_loop_t uv;
    uv_signal_t term;
    if (argc != 2) {
        fprintf(stderr, "usage: api_server SOCKET\n");
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&uv);
    s.loop = loop_uv_new(&uv);
    s.store = store_new();
    store_apply_nothing(s.store, 1);
    s.loopback = loopback_new(s.loop, s.store, 0);
    s.watcher.on_event = on_event;
    defer_init(&s.reconcile, s.loop, on_reconcile);
    store_watch(s.store, &s.watcher);
    fill(&s);
    s.api = api_new(s.loop, s.store, &ops, &s);
    if (api_listen(s.api, argv[1], &e) < 0) {
        fprintf(stderr, "api_server: %s\n", e.msg);
        return 1;
    }
    uv_signal_init(&uv, &term);
    term.data = &s;
    uv_signal_start(&term, on_signal, SIGTERM);
    uv_run(&uv, UV_RUN_DEFAULT);

    api_free(s.api);
    defer_cancel(&s.reconcile);
    store_unwatch(s.store, &s.watcher);
    loopback_free(s.loopback);
    store_free(s.store);
    loop_free(s.loop);
    uv_run(&uv, UV_RUN_DEFAULT);
    return uv_loop_close(&uv) == 0 ? 0 : 1;
}
