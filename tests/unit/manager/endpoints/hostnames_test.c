/* hostnames_test.c - tests manager/endpoints/hostnames.c: the names that agents receive in rows. */
#include "common/buf.h"
#include "tests/unit/manager/endpoints/rig.h"

#define SOON_MS      30
#define CONTAINER_ID "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct id net;

static void given_swarm(void)
{
    begin(1);
    net = given_network(g, "back", "10.0.1.0/24");
}

static struct id given_member(const char *name, const char *stack, const char *hostname,
                              const char *image)
{
    ServiceSpec *spec = given_spec(name, 2);
    given_attached(spec, net);
    field_set(&spec->task->container->hostname, hostname);
    field_set(&spec->task->container->image, image);
    KeyValue *label = xmalloc(sizeof(*label));
    key_value__init(label);
    field_set(&label->key, "com.docker.stack.namespace");
    field_set(&label->value, stack);
    spec->labels = xmemdup((KeyValue *[]){label}, sizeof(KeyValue *));
    spec->n_labels = 1;
    return given_service_of(g, spec);
}

static void then_names(char *const *names, size_t n, const char *expected)
{
    CLEANUP(buf_done) struct buf b = {0};
    for (size_t i = 0; i < n; i++)
        buf_addf(&b, "%s%s", i > 0 ? " " : "", names[i]);
    ck_assert_str_eq(buf_str(&b), expected);
}

static void then_task_has(struct id task, const char *expected)
{
    pass_ms(SOON_MS);
    const TaskRow *r = task_row(0, net, task);
    then_names(r->hostnames, r->n_hostnames, expected);
}

static void when_starting(struct id task)
{
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__STARTING;
    status.container_id = (char *)CONTAINER_ID;
    Change *c = given_change(g);
    change_report_task(c, task, agents[0].node, &status);
    given_update(g, c);
}

static const struct {
    const char *hostname, *of_task, *of_service;
} templates[] = {
    {"primary", "primary", "primary"},
    {"mq-{{.Task.Slot}}", "mq-2", "mq-1 mq-2"},
    {"{{.Service.Name}}.{{.Task.Slot}}.lan", "mq.2.lan", "mq.1.lan mq.2.lan"},
    {"{{index .Service.Labels \"com.docker.stack.namespace\"}}", "shop", "shop"},
    {"on-{{.Node.Hostname}}-{{.Node.Platform.OS}}", "on-n0-linux", ""},
    {"{{.Service.Labels.missing}}", "", ""},
    {"no..name", "", ""},
    {"", "", ""},
};

START_TEST(templates_are_expanded_for_tasks_and_for_slots)
{
    for (size_t i = 0; i < ARRAY_SIZE(templates); i++) {
        given_swarm();
        struct id service = given_member("mq", "shop", templates[i].hostname, "mq");
        then_task_has(task_at("mq", 2, 5, 0, TASK_STATE__ASSIGNED), templates[i].of_task);
        const ServiceRow *r = service_row(0, net, service);
        then_names(r->hostnames, r->n_hostnames, templates[i].of_service);
        ck_assert_str_eq(r->stack, "shop");
        end();
    }
}
END_TEST

START_TEST(a_task_is_starting_until_it_serves_or_is_stopped)
{
    given_swarm();
    (void)given_member("db", "", "", "db");
    struct id one = task_at("db", 1, 5, 0, TASK_STATE__READY);
    struct id two = task_at("db", 2, 6, 0, TASK_STATE__READY);
    then_task_has(one, "");
    ck_assert(!task_row(0, net, one)->starting);

    when_starting(one);
    when_starting(two);
    then_task_has(one, "0123456789ab");
    ck_assert(task_row(0, net, one)->starting && !task_row(0, net, one)->serving);

    given_report(g, one, TASK_STATE__RUNNING);
    given_desired(g, two, TASK_STATE__SHUTDOWN);
    then_task_has(one, "0123456789ab");
    ck_assert(!task_row(0, net, one)->starting && task_row(0, net, one)->serving);
    ck_assert(!task_row(0, net, two)->starting);
    end();
}
END_TEST

START_TEST(a_peer_group_has_one_image_repository)
{
    given_swarm();
    struct id a = given_member("a", "s3", "a", "registry.test:5000/minio:1@sha256:00");
    struct id b = given_member("b", "s3", "b", "registry.test:5000/minio:2");
    struct id other = given_member("c", "s3", "c", "registry.test:5000/nginx");
    struct id unnamed = given_member("d", "s3", "", "registry.test:5000/minio");
    struct id no_stack = given_member("e", "", "e", "registry.test:5000/minio");
    (void)task_at("a", 1, 5, 0, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    uint64_t group = service_row(0, net, a)->peer_group;
    ck_assert_uint_ne(group, 0);
    ck_assert_uint_eq(service_row(0, net, b)->peer_group, group);
    ck_assert_uint_ne(service_row(0, net, other)->peer_group, group);
    ck_assert_uint_eq(service_row(0, net, unnamed)->peer_group, 0);
    ck_assert_uint_ne(service_row(0, net, no_stack)->peer_group, group);
    end();
}
END_TEST

/* As an agent computes it that knows only the first `n_fields` fields. */
static uint64_t hash_of_older_agent(const ProtobufCMessage *row, unsigned n_fields)
{
    const ProtobufCIntRange ranges[] = {{1, 0}, {0, n_fields}};
    ProtobufCMessageDescriptor older = *row->descriptor;
    older.n_fields = n_fields;
    older.field_ranges = ranges;
    older.n_field_ranges = 1;
    older.message_init = NULL;
    CLEANUP(freep) uint8_t *bytes = xmalloc(protobuf_c_message_get_packed_size(row));
    size_t n = protobuf_c_message_pack(row, bytes);
    ProtobufCMessage *m = protobuf_c_message_unpack(&older, NULL, n, bytes);
    ck_assert_ptr_nonnull(m);
    ck_assert_uint_gt(m->n_unknown_fields, 0);
    uint64_t hash = endpoints_hash(m);
    protobuf_c_message_free_unpacked(m, NULL);
    return hash;
}

START_TEST(an_agent_that_knows_no_hostnames_computes_the_same_checksum)
{
    given_swarm();
    struct id service = given_member("mq", "shop", "mq-{{.Task.Slot}}", "mq");
    struct id task = task_at("mq", 1, 5, 0, TASK_STATE__READY);
    when_starting(task);
    then_task_has(task, "mq-1 0123456789ab");
    const ProtobufCMessage *s = &service_row(0, net, service)->base;
    const ProtobufCMessage *t = &task_row(0, net, task)->base;
    ck_assert_uint_eq(hash_of_older_agent(s, 8), endpoints_hash(s));
    ck_assert_uint_eq(hash_of_older_agent(t, 9), endpoints_hash(t));
    end();
}
END_TEST

UNIT_MAIN("manager/endpoints/hostnames", templates_are_expanded_for_tasks_and_for_slots,
          a_task_is_starting_until_it_serves_or_is_stopped, a_peer_group_has_one_image_repository,
          an_agent_that_knows_no_hostnames_computes_the_same_checksum)
