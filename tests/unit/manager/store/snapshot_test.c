/* Freezing, snapshots and what comes back from them. */
#include "tests/lib/unit.h"

#include <pthread.h>

#include "common/buf.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/snapshot.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "tests/lib/given.h"

/* A swarm with something of everything: nodes (one removed), a service being deleted, one with an
 * older spec in use, ended and unassigned tasks, ports, a network with a task on it, a secret, a
 * remembered verdict. */
static struct given *given_everything(void)
{
    struct given *g = given_new();
    given_node(g, "a");
    struct id b = given_node(g, "b");
    struct id network = given_network(g, "net", "10.0.1.0/24");
    ServiceSpec *on_network = given_spec("web", 3);
    given_attached(on_network, network);
    given_service_of(g, on_network);
    struct id one = given_task(g, "web", 1, TASK_STATE__RUNNING, "a");
    given_task(g, "web", 2, TASK_STATE__RUNNING, "b");
    ServiceSpec *spec = given_spec("web", 3);
    field_set(&spec->task->container->image, "nginx");
    given_attached(spec, network);
    given_update_service(g, spec);
    given_wait(g, 5);
    struct id three = given_task(g, "web", 3, TASK_STATE__NEW, NULL);
    given_addresses(g, three, (uint32_t[]){5}, 1);
    struct id old = given_service(g, "old", 1);
    given_task(g, "old", 1, TASK_STATE__RUNNING, "a");

    PortConfig port = PORT_CONFIG__INIT, *ports[] = {&port};
    port.published_port = 30000;
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__FAILED;
    status.at_ns = GIVEN_WALL_NS - 5;
    status.error = (char[]){"exit 1"};
    status.container_id =
        (char[]){"00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"};
    status.exit_code = -1;
    status.pid = 7;
    status.ports = ports;
    status.n_ports = 1;
    Resource *secret = xmalloc(sizeof(*secret));
    resource__init(secret);
    field_set_id(&secret->id, id_new(g->loop));
    secret->kind = RESOURCE__KIND__SECRET;
    secret->name = xstrdup("key");
    field_set_bytes(&secret->data, "top secret", 10);

    Change *c = given_change(g);
    change_request_id(c, id_new(g->loop).b);
    change_report_task(c, one, store_task(g->store, one)->node_id, &status);
    change_remove_service(c, old);
    change_remove_node(c, b);
    change_put_resource(c, secret);
    given_update(g, c);
    return g;
}

static void encode(struct store *s, struct buf *out)
{
    struct frozen *f = store_freeze(s);
    frozen_encode(f, out);
    frozen_unref(f);
}

START_TEST(a_restored_store_is_the_one_it_came_from)
{
    struct given *g = given_everything();
    struct buf bytes = {0};
    encode(g->store, &bytes);
    struct given *other = given_new();
    given_service(other, "left-over", 1);
    struct err e;
    ck_assert_msg(store_restore(other->store, bytes.data, bytes.len, &e) == 0, "%s", e.msg);

    ck_assert_uint_eq(store_digest(other->store), store_digest(g->store));
    ck_assert_uint_eq(store_index(other->store), store_index(g->store));
    ck_assert_ptr_null(store_service_named(other->store, "left-over"));
    CLEANUP(freep) char *expected = tasks_text(g);
    then_tasks(other, expected);
    const struct service *web = the_service(other, "web");
    ck_assert_uint_eq(web->tasks_running, 1);
    ck_assert_uint_eq(web->tasks_wanted, 3);
    const struct task *t = store_service_tasks(other->store, web);
    char container_id[CONTAINER_ID_TEXT_BYTES];
    ck_assert_str_eq(task_container_id(t, container_id),
                     "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff");
    ck_assert_int_eq(t->exit_code, -1);
    ck_assert_int_eq(t->status_at_ns, GIVEN_WALL_NS - 5);
    ck_assert_uint_eq(t->ports->o->ports[0]->published_port, 30000);
    ck_assert_str_eq(t->spec->spec->container->image, "busybox");
    size_t n;
    t = store_slot_tasks(other->store, web, 3);
    ck_assert_uint_eq(*task_addresses(t, &n), 5);
    ck_assert_uint_eq(n, 1);
    ck_assert_uint_eq(t->spec->n_networks, 1);

    given_task(other, "web", 9, TASK_STATE__NEW, NULL); /* and it lives on */
    buf_done(&bytes);
    given_free(other);
    given_free(g);
}
END_TEST

START_TEST(a_restored_store_goes_on_as_the_other)
{
    struct given *g = given_everything();
    struct buf bytes = {0};
    encode(g->store, &bytes);
    struct store *twin = store_new();
    ck_assert_int_eq(store_restore(twin, bytes.data, bytes.len, NULL), 0);
    buf_done(&bytes);

    Change *c = given_change(g); /* ends the deleted service, and the removed node's list */
    for (const struct task *t = store_next_task(g->store, NULL); t != NULL;
         t = store_next_task(g->store, t))
        change_remove_task(c, t->id);
    change_seal(c);
    Entry entry = ENTRY__INIT;
    entry.changes = &c;
    entry.n_changes = 1;
    size_t n = entry__get_packed_size(&entry);
    CLEANUP(freep) uint8_t *packed = xmalloc(n);
    entry__pack(&entry, packed);
    change_free(c);
    uint64_t index = store_index(twin) + 1;
    ck_assert_int_eq(store_apply(twin, index, packed, n, NULL, NULL), 0);
    ck_assert_int_eq(store_apply(g->store, index, packed, n, NULL, NULL), 0);
    ck_assert_uint_eq(store_digest(twin), store_digest(g->store));
    ck_assert_uint_eq(store_service_count(twin), 1);
    store_free(twin);
    given_free(g);
}
END_TEST

START_TEST(a_frozen_view_does_not_see_what_comes_later)
{
    struct given *g = given_everything();
    struct buf before = {0}, after = {0};
    encode(g->store, &before);
    struct frozen *f = store_freeze(g->store);

    struct id web = the_service(g, "web")->id;
    given_node_state(g, "a", NODE__STATE__DOWN);
    for (const struct task *t = store_next_task(g->store, NULL); t != NULL;
         t = store_next_task(g->store, NULL)) {
        Change *c = given_change(g);
        change_remove_task(c, t->id);
        given_update(g, c);
    }
    given_task(g, "web", 1, TASK_STATE__NEW, NULL);
    Change *c = given_change(g);
    change_remove_service(c, web);
    given_update(g, c);

    frozen_encode(f, &after);
    ck_assert_uint_eq(before.len, after.len);
    ck_assert_mem_eq(before.data, after.data, before.len);
    frozen_unref(f);
    buf_done(&before);
    buf_done(&after);
    given_free(g);
}
END_TEST

START_TEST(an_old_state_and_its_frozen_view_are_freed_in_steps)
{
    struct given *g = given_everything();
    struct buf bytes = {0};
    encode(g->store, &bytes);
    uint64_t digest = store_digest(g->store);
    struct id many = given_service(g, "many", 1);
    for (unsigned batch = 0; batch < 3 * SNAPSHOT_FREE_TASKS / 4096; batch++) {
        Change *c = given_change(g);
        for (unsigned i = 0; i < 4096; i++)
            change_create_task(c, &(struct new_task){.id = id_new(g->loop),
                                                     .service_id = many,
                                                     .slot = 4096 - i,
                                                     .state = TASK_STATE__NEW,
                                                     .desired = TASK_STATE__RUNNING});
        given_update(g, c);
    }
    given_snapshot_is_the_same_state(g->store); /* its slabs are not in the order of slots */
    struct frozen *f = store_freeze(g->store);
    struct store *loaded = NULL;
    ck_assert_int_eq(store_load(bytes.data, bytes.len, &loaded, NULL), 0);
    store_exchange(g->store, loaded);

    unsigned store_steps = 1, view_steps = 1;
    while (!store_free_some(loaded))
        store_steps++;
    while (!frozen_unref_some(f))
        view_steps++;
    ck_assert_uint_ge(store_steps, 3);
    ck_assert_uint_ge(view_steps, 3);
    ck_assert_uint_eq(store_digest(g->store), digest);
    buf_done(&bytes);
    given_free(g);
}
END_TEST

START_TEST(a_frozen_view_outlives_a_restore)
{
    struct given *g = given_everything();
    struct buf before = {0}, after = {0};
    encode(g->store, &before);
    struct frozen *f = store_freeze(g->store);
    ck_assert_int_eq(store_restore(g->store, before.data, before.len, NULL), 0);
    frozen_encode(f, &after);
    ck_assert_uint_eq(before.len, after.len);
    ck_assert_mem_eq(before.data, after.data, before.len);
    frozen_unref(f);
    buf_done(&before);
    buf_done(&after);
    given_free(g);
}
END_TEST

static void *encode_elsewhere(void *arg)
{
    struct buf *out = xcalloc(1, sizeof(*out));
    frozen_encode(arg, out);
    return out;
}

START_TEST(a_snapshot_is_encoded_while_the_store_goes_on)
{
    struct given *g = given_everything();
    struct buf before = {0};
    for (int slot = 10; slot < 400; slot++)
        given_task(g, "web", (uint64_t)slot, TASK_STATE__RUNNING, "a");
    encode(g->store, &before);
    struct frozen *f = store_freeze(g->store);
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, encode_elsewhere, f), 0);

    for (int slot = 10; slot < 400; slot++) { /* touches every slab, spec and text */
        const struct task *t = store_slot_tasks(g->store, the_service(g, "web"), (uint64_t)slot);
        struct id id = t->id;
        given_report(g, id, TASK_STATE__FAILED);
        Change *c = given_change(g);
        change_remove_task(c, id);
        given_update(g, c);
        given_node_state(g, "a", slot % 2 == 0 ? NODE__STATE__DOWN : NODE__STATE__READY);
    }
    given_update_service(g, given_spec("web", 1));

    void *result;
    pthread_join(thread, &result);
    struct buf *after = result;
    ck_assert_uint_eq(before.len, after->len);
    ck_assert_mem_eq(before.data, after->data, before.len);
    frozen_unref(f);
    buf_done(&before);
    buf_done(after);
    free(after);
    given_free(g);
}
END_TEST

START_TEST(a_snapshot_that_is_cut_anywhere_is_refused_whole)
{
    struct given *g = given_everything();
    struct buf bytes = {0};
    encode(g->store, &bytes);
    struct given *other = given_new();
    given_service(other, "stays", 1);
    uint64_t digest = store_digest(other->store);
    for (size_t n = 0; n < bytes.len; n++) {
        CLEANUP(freep) uint8_t *cut = xmalloc(n + 1); /* so that ASan sees a byte too far */
        memcpy(cut, bytes.data, n);
        ck_assert_int_eq(store_restore(other->store, cut, n, NULL), ERR_CORRUPT);
    }
    ck_assert_uint_eq(store_digest(other->store), digest);
    buf_done(&bytes);
    given_free(other);
    given_free(g);
}
END_TEST

START_TEST(a_snapshot_with_wrong_bytes_never_hurts)
{
    struct given *g = given_everything();
    struct buf bytes = {0};
    encode(g->store, &bytes);
    struct store *s = store_new();
    for (int i = 0; i < 20000; i++) {
        CLEANUP(freep) uint8_t *bad = xmemdup(bytes.data, bytes.len);
        for (uint64_t k = 0; k <= loop_random_below(g->loop, 4); k++)
            bad[loop_random_below(g->loop, bytes.len)] = (uint8_t)loop_random_below(g->loop, 256);
        if (store_restore(s, bad, bytes.len, NULL) == 0)
            (void)store_digest(s); /* whatever it is now, it is whole */
    }
    store_free(s);
    buf_done(&bytes);
    given_free(g);
}
END_TEST

START_TEST(an_entry_with_wrong_bytes_never_hurts)
{
    struct given *g = given_everything();
    Change *c = given_change(g);
    struct id task = store_next_task(g->store, NULL)->id;
    struct new_task t = {
        .id = id_new(g->loop), .service_id = the_service(g, "web")->id, .slot = 7, .error = "x"};
    change_require_version(c, OBJECT_KIND__OBJECT_NODE, the_node(g, "a")->id,
                           the_node(g, "a")->o->version);
    change_create_task(c, &t);
    t.id = id_new(g->loop);
    t.node_id = the_node(g, "a")->id;
    change_create_task(c, &t);
    change_assign(c, t.id, t.node_id);
    change_desire(c, task, TASK_STATE__SHUTDOWN, "because");
    const struct resource *net = store_resource_named(g->store, RESOURCE__KIND__NETWORK, "net");
    change_require_network_free(c, net->id, net->o->network);
    change_put_resource(c, message_copy(&net->o->base));
    struct new_task fresh = {.id = id_new(g->loop), .service_id = t.service_id, .slot = 8};
    change_create_task(c, &fresh);
    change_allocate_task(c, fresh.id, (uint32_t[]){6}, 1, "allocated");
    change_remove_task(c, task);
    change_put_service(c, service_copy(the_service(g, "web")->o));
    change_put_node(c, node_copy(the_node(g, "a")->o));
    change_seal(c);
    Entry entry = ENTRY__INIT;
    entry.changes = &c;
    entry.n_changes = 1;
    size_t n = entry__get_packed_size(&entry);
    CLEANUP(freep) uint8_t *packed = xmalloc(n);
    entry__pack(&entry, packed);
    change_free(c);
    for (int i = 0; i < 20000; i++) {
        CLEANUP(freep) uint8_t *bad = xmemdup(packed, n);
        for (uint64_t k = 0; k <= loop_random_below(g->loop, 3); k++)
            bad[loop_random_below(g->loop, n)] = (uint8_t)loop_random_below(g->loop, 256);
        struct verdicts v = {0};
        (void)store_apply(g->store, store_index(g->store) + 1, bad, n, &v, NULL);
        verdicts_done(&v);
    }
    struct buf bytes = {0}; /* it still is a state that can be written and read */
    encode(g->store, &bytes);
    struct err e;
    ck_assert_msg(store_restore(g->store, bytes.data, bytes.len, &e) == 0, "%s", e.msg);
    buf_done(&bytes);
    given_free(g);
}
END_TEST

static void add_chunk(struct buf *out, const SnapshotChunk *chunk)
{
    uint32_t n = (uint32_t)snapshot_chunk__get_packed_size(chunk);
    uint8_t length[4] = {(uint8_t)n, (uint8_t)(n >> 8), (uint8_t)(n >> 16), (uint8_t)(n >> 24)};
    buf_add(out, length, sizeof(length));
    snapshot_chunk__pack(chunk, buf_reserve(out, n));
    out->len += n;
}

/* A snapshot of nothing but a cluster. */
static void write_cluster(struct buf *out, uint32_t format, uint32_t feature_level)
{
    SnapshotHeader header = SNAPSHOT_HEADER__INIT;
    header.format = format;
    Cluster cluster = CLUSTER__INIT;
    uint8_t id[16] = {1};
    cluster.id.data = id;
    cluster.id.len = sizeof(id);
    cluster.feature_level = feature_level;
    SnapshotEnd end = SNAPSHOT_END__INIT;
    end.objects = 2;
    SnapshotChunk chunk = SNAPSHOT_CHUNK__INIT;
    chunk.chunk_case = SNAPSHOT_CHUNK__CHUNK_HEADER;
    chunk.header = &header;
    add_chunk(out, &chunk);
    chunk.chunk_case = SNAPSHOT_CHUNK__CHUNK_CLUSTER;
    chunk.cluster = &cluster;
    add_chunk(out, &chunk);
    chunk.chunk_case = SNAPSHOT_CHUNK__CHUNK_END;
    chunk.end = &end;
    add_chunk(out, &chunk);
}

START_TEST(a_snapshot_of_a_newer_manager_is_refused_with_words)
{
    static const struct {
        uint32_t format, feature_level;
        int code;
    } cases[] = {{1, STORE_FEATURE_LEVEL, 0},
                 {2, STORE_FEATURE_LEVEL, ERR_UNIMPLEMENTED},
                 {1, STORE_FEATURE_LEVEL + 1, ERR_UNIMPLEMENTED}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct buf bytes = {0};
        struct store *s = store_new();
        write_cluster(&bytes, cases[i].format, cases[i].feature_level);
        ck_assert_int_eq(store_restore(s, bytes.data, bytes.len, NULL), cases[i].code);
        store_free(s);
        buf_done(&bytes);
    }
}
END_TEST

UNIT_MAIN("manager/store/snapshot", a_snapshot_of_a_newer_manager_is_refused_with_words,
          a_restored_store_is_the_one_it_came_from, a_restored_store_goes_on_as_the_other,
          a_frozen_view_does_not_see_what_comes_later, a_frozen_view_outlives_a_restore,
          an_old_state_and_its_frozen_view_are_freed_in_steps,
          a_snapshot_is_encoded_while_the_store_goes_on,
          a_snapshot_that_is_cut_anywhere_is_refused_whole, a_snapshot_with_wrong_bytes_never_hurts,
          an_entry_with_wrong_bytes_never_hurts)
