/* store_fsm.c - the swarm's real store as the simulator's state machine: real changes with their
 * preconditions, verdicts and repeats, real snapshots.
 *
 * Changes are drawn from a small world (a few names, nodes, slots and subnets), so that
 * preconditions fail often, names conflict, and tasks meet their services already gone. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "tests/sim/sim_fsm.h"

#define NAMES 6
#define NODES 4

/* So many requests are an era, which makes tasks and networks of its own. Two eras later, when even
 * a repeated request makes them no more, they are removed: nobody uses the ids of real ones twice.
 */
#define ERA_REQUESTS 64
#define ERA_NETWORKS 2
#define ERA_TASKS    16

static void *create(void)
{
    return store_new();
}

static void destroy(void *fsm)
{
    store_free(fsm);
}

static struct id small_id(char kind, uint64_t n)
{
    return (struct id){.b = {(uint8_t)kind, (uint8_t)n}};
}

static Service *some_service(uint64_t n, uint64_t name, uint64_t replicas)
{
    struct id id = small_id('s', n);
    char text[16], json[32];
    snprintf(text, sizeof(text), "web%d", (int)name);
    snprintf(json, sizeof(json), "{\"Replicas\":%d}", (int)replicas);
    Service o = SERVICE__INIT;
    ServiceSpec spec = SERVICE_SPEC__INIT;
    TaskSpec task = TASK_SPEC__INIT;
    ContainerSpec container = CONTAINER_SPEC__INIT;
    container.image = text;
    task.container = &container;
    task.force_update = replicas % 3; /* so that spec versions come and go */
    spec.name = text;
    spec.replicas = replicas;
    spec.task = &task;
    spec.json = json;
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.spec = &spec;
    return message_copy(&o.base);
}

static Node *some_node(uint64_t n, uint64_t availability)
{
    struct id id = small_id('n', n);
    Node o = NODE__INIT;
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription description = NODE_DESCRIPTION__INIT;
    spec.availability = (NodeSpec__Availability)(availability % 3);
    description.hostname = (char *)"host";
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.spec = &spec;
    o.description = &description;
    return message_copy(&o.base);
}

/* ---- networks ---- */

static struct id network_id(uint64_t era, uint64_t n)
{
    return small_id('w', era * ERA_NETWORKS + n);
}

/* One in a change: what is required is asked before anything is done. */
static void make_network(Change *c, struct sim_rng *rng, uint64_t era)
{
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_RESOURCE)
            return;
    uint64_t n = sim_rng_below(rng, ERA_NETWORKS);
    struct id id = network_id(era, n);
    char name[16];
    snprintf(name, sizeof(name), "net%u", id.b[1]);
    Resource o = RESOURCE__INIT;
    Network network = NETWORK__INIT;
    Subnet subnets[2] = {SUBNET__INIT, SUBNET__INIT}, *pointers[] = {&subnets[0], &subnets[1]};
    for (uint32_t i = 0; i < 2; i++) {
        subnets[i].address = 0x0a000000 + (i << 16) + 16 * (uint32_t)sim_rng_below(rng, 64);
        subnets[i].prefix = 28;
        subnets[i].gateway = subnets[i].address + 1;
    }
    network.vni = 4097 + (uint32_t)sim_rng_below(rng, 64);
    network.subnets = pointers;
    network.n_subnets = 1 + sim_rng_below(rng, 2);
    network.ingress = era == 0 && n == 0;
    network.attachable = !network.ingress;
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.kind = RESOURCE__KIND__NETWORK;
    o.name = name;
    o.network = &network;
    change_require_network_free(c, id, &network);
    change_put_resource(c, message_copy(&o.base));
}

/* Never the ingress network: the nodes are on it. */
static void remove_network(Change *c, struct sim_rng *rng, uint64_t era)
{
    if (era < 3)
        return;
    struct id id = network_id(1 + sim_rng_below(rng, era - 2), sim_rng_below(rng, ERA_NETWORKS));
    change_require_network_unused(c, id);
    change_remove_resource(c, id);
}

static void attach(TaskSpec *t, struct id network)
{
    NetworkAttachment *a = xmalloc(sizeof(*a));
    network_attachment__init(a);
    a->target = xstrdup(id_text(network).s);
    t->networks = xreallocarray(t->networks, t->n_networks + 1, sizeof(*t->networks));
    t->networks[t->n_networks++] = a;
}

/* ---- ports ---- */

#define PORTS 4 /* that services ask for by number; few, so that they are often another's */

static void publish(ServiceSpec *spec, uint32_t port)
{
    PortConfig *p = xmalloc(sizeof(*p));
    port_config__init(p);
    p->target_port = 80;
    p->published_port = port;
    spec->ports = xreallocarray(spec->ports, spec->n_ports + 1, sizeof(*spec->ports));
    spec->ports[spec->n_ports++] = p;
}

/* Of one service in a change, as with networks. */
static void publish_some(const Change *c, struct sim_rng *rng, ServiceSpec *spec)
{
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_SERVICE)
            return;
    if (sim_rng_below(rng, 2) == 0)
        publish(spec, 0); /* left to the allocator */
    if (sim_rng_below(rng, 2) == 0)
        publish(spec, 30000 + (uint32_t)sim_rng_below(rng, PORTS)); /* which chooses from there */
}

/* ---- changes ---- */

static void put_service(Change *c, struct sim_rng *rng, uint64_t era, uint64_t n)
{
    if (sim_rng_below(rng, 2) == 0)
        change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, small_id('s', n),
                               sim_rng_below(rng, 200));
    Service *o = some_service(n, sim_rng_below(rng, NAMES), sim_rng_below(rng, 20));
    for (uint64_t i = 0; i < ERA_NETWORKS; i++)
        if (sim_rng_below(rng, 2) == 0)
            attach(o->spec->task, network_id(era, i));
    publish_some(c, rng, o->spec);
    change_require_spec(c, small_id('s', n), o->spec);
    change_put_service(c, o);
}

static void add_operation(Change *c, struct sim_rng *rng, uint64_t era)
{
    uint64_t n = sim_rng_below(rng, NAMES);
    struct id node = small_id('n', sim_rng_below(rng, NODES));
    switch (sim_rng_below(rng, 10)) {
    case 0:
        change_remove_service(c, small_id('s', n));
        break;
    case 1:
        change_remove_node(c, node);
        break;
    case 2:
        remove_network(c, rng, era);
        break;
    case 3:
    case 4:
        make_network(c, rng, era);
        break;
    case 5:
    case 6:
        change_put_node(c, some_node(node.b[1], sim_rng_below(rng, 3)));
        break;
    default:
        put_service(c, rng, era, n);
        break;
    }
}

static struct id task_id(uint64_t era, uint64_t n)
{
    return (struct id){.b = {'t', (uint8_t)n, (uint8_t)era, (uint8_t)(era >> 8)}};
}

/* Nothing here is refused: what does not fit is skipped. */
static void add_task_operation(Change *c, struct sim_rng *rng, uint64_t era)
{
    uint64_t n = sim_rng_below(rng, ERA_TASKS);
    struct id task = task_id(era - (era > 0 ? sim_rng_below(rng, 2) : 0), n);
    struct id node = small_id('n', n % NODES); /* mostly where the task is, or will be */
    if (sim_rng_below(rng, 8) == 0)
        node = small_id('n', sim_rng_below(rng, NODES));
    switch (sim_rng_below(rng, 8)) {
    case 0:
    case 1: {
        struct new_task t = {.id = task_id(era, n),
                             .service_id = small_id('s', sim_rng_below(rng, NAMES)),
                             .slot = sim_rng_below(rng, 8) + 1,
                             .state = TASK_STATE__NEW,
                             .desired = TASK_STATE__RUNNING};
        change_create_task(c, &t);
        break;
    }
    case 2:
    case 3:
        change_assign(c, task, node);
        break;
    case 4:
    case 5: {
        TaskStatus status = TASK_STATUS__INIT;
        status.state = (TaskState)(TASK_STATE__ACCEPTED + sim_rng_below(rng, 8));
        status.at_ns = (int64_t)sim_rng_below(rng, 1000);
        status.error = (char *)(sim_rng_below(rng, 2) == 0 ? "" : "it broke");
        change_report_task(c, task, node, &status);
        break;
    }
    case 6:
        change_desire(c, task, TASK_STATE__SHUTDOWN, "scaled down");
        break;
    default:
        if (era >= 2)
            change_remove_task(c, task_id(sim_rng_below(rng, era - 1), n));
        break;
    }
}

static void make_change(struct sim_rng *rng, uint64_t request_id, struct buf *out)
{
    uint8_t id[16] = {0};
    memcpy(id, &request_id, sizeof(request_id));
    id[15] = 1;
    Change *c = change_new((int64_t)request_id);
    change_request_id(c, id);
    uint64_t era = request_id / ERA_REQUESTS;
    for (uint64_t i = sim_rng_below(rng, 3); i > 0; i--)
        add_operation(c, rng, era);
    for (uint64_t i = sim_rng_below(rng, 6) + 1; i > 0; i--)
        add_task_operation(c, rng, era);
    change_seal(c); /* as store_update() does */
    Entry e = ENTRY__INIT;
    e.feature_level = STORE_FEATURE_LEVEL;
    e.n_changes = 1;
    e.changes = &c;
    size_t n = entry__get_packed_size(&e);
    out->len += entry__pack(&e, buf_reserve(out, n));
    change_free(c);
}

static int64_t apply(void *fsm, uint64_t index, const void *bytes, size_t n)
{
    struct verdicts v = {0};
    struct err e = {0};
    int rv = store_apply(fsm, index, bytes, n, &v, &e);
    if (rv < 0)
        fprintf(stderr, "store_apply: %s\n", e.msg);
    assert(rv == 0 && v.n == 1);
    int64_t verdict = v.v[0].code;
    verdicts_done(&v);
    return verdict;
}

static void snapshot(const void *fsm, struct buf *out)
{
    struct frozen *f = store_freeze((struct store *)fsm);
    frozen_encode(f, out);
    frozen_unref(f);
}

static void restore(void *fsm, const void *bytes, size_t n)
{
    struct err e = {0};
    int rv = store_restore(fsm, bytes, n, &e);
    if (rv < 0)
        fprintf(stderr, "store_restore: %s\n", e.msg);
    assert(rv == 0);
}

static uint64_t digest(const void *fsm)
{
    return store_digest((struct store *)fsm);
}

const struct sim_fsm_ops store_fsm = {
    .name = "store",
    .create = create,
    .destroy = destroy,
    .make_change = make_change,
    .apply = apply,
    .snapshot = snapshot,
    .restore = restore,
    .digest = digest,
};
