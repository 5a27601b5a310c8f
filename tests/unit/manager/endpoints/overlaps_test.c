/* overlaps_test.c - a slot moves from node a to node b. The test is both nodes. */
#include "manager/endpoints/overlaps.h"

#include "common/mem.h"
#include "manager/rules/relocation.h"
#include "proto/message.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

static struct given *g;
static struct overlaps *overlaps;
static struct id old, successor;
static uint64_t asked;
static bool is_drained, is_known;
static uint32_t pooled;

static int on_send(void *arg, struct id node, uint16_t method, const void *p, size_t n)
{
    (void)arg;
    ck_assert(method == METHOD__SOCKETS_REQUEST && id_equal(node, the_node(g, "a")->id));
    CLEANUP(message_freep) SocketsRequest *q = sockets_request__unpack(NULL, n, p);
    asked = q->number;
    return 0;
}

static void on_drained(void *arg, struct id task)
{
    (void)arg;
    is_drained = id_equal(task, old);
}

static void when_it_has_clients(uint32_t clients, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        given_wait(g, 1000);
        CLEANUP(buf_done) struct buf packed = {0};
        TaskSockets reply = TASK_SOCKETS__INIT;
        reply.number = asked;
        reply.clients = clients;
        reply.pooled_clients = pooled;
        reply.is_known = is_known;
        message_pack(&reply.base, &packed);
        ck_assert(node_calls_on_note(g->calls, the_node(g, "a")->id, METHOD__TASK_SOCKETS,
                                     packed.data, packed.len));
    }
}

static void given_a_move(void)
{
    static const struct endpoints_ops ops = {.send = on_send, .on_drained = on_drained};
    g = given_new();
    is_drained = false;
    is_known = true;
    pooled = 0;
    given_node(g, "a");
    const struct id b = given_node(g, "b");
    given_service(g, "web", 1);
    old = given_task(g, "web", 1, TASK_STATE__RUNNING, "a");
    successor = id_new(g->loop);
    Change *c = given_change(g);
    change_create_task(c, &(struct new_task){.id = successor,
                                             .service_id = the_service(g, "web")->id,
                                             .slot = 1,
                                             .node_id = b,
                                             .state = TASK_STATE__ASSIGNED,
                                             .desired = TASK_STATE__RUNNING,
                                             .created_at_ns = c->at_ns + 1,
                                             .not_before_ns = RELOCATION_AUTOMATIC});
    given_update(g, c);
    given_report(g, successor, TASK_STATE__RUNNING);
    given_desired(g, old, TASK_STATE__SHUTDOWN);
    overlaps = overlaps_new(g->loop, g->store, given_calls(g, on_send, NULL), &ops, NULL);
    ck_assert(!overlaps_may_stop(overlaps, old));
}

static void given_busy_after_a_move(void)
{
    given_a_move();
    when_it_has_clients(1, 600);
    ck_assert(!is_drained && !overlaps_may_stop(overlaps, old));
}

static void then_it_stops(void)
{
    when_it_has_clients(1, 1);
    ck_assert(is_drained && overlaps_may_stop(overlaps, old));
    overlaps_free(overlaps);
    given_free(g);
}

START_TEST(the_old_task_stops_after_its_last_client_or_a_time_limit)
{
    given_busy_after_a_move();
    when_it_has_clients(0, 1);
    then_it_stops();

    given_busy_after_a_move();
    when_it_has_clients(1, OVERLAP_CLIENTS_MS / 1000 - 600);
    then_it_stops();

    given_busy_after_a_move();
    given_wait(g, OVERLAP_SILENCE_MS);
    then_it_stops();
}
END_TEST

START_TEST(its_clients_delay_no_update_drain_removal_or_restart)
{
    given_busy_after_a_move();
    ServiceSpec *next = given_spec("web", 1);
    next->task->force_update++;
    given_update_service(g, next);
    then_it_stops();

    given_busy_after_a_move();
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__DRAIN);
    then_it_stops();

    given_busy_after_a_move();
    given_desired(g, old, TASK_STATE__REMOVE);
    then_it_stops();

    given_busy_after_a_move();
    given_report(g, successor, TASK_STATE__FAILED);
    then_it_stops();
}
END_TEST

START_TEST(a_busy_pool_or_an_unreadable_socket_table_delays_the_stop)
{
    for (uint32_t clients = 0; clients <= 1; clients++) {
        given_a_move();
        pooled = clients;
        is_known = clients > 0;
        when_it_has_clients(clients, is_known ? 29 : 59);
        ck_assert(!is_drained);
        then_it_stops();
    }
}
END_TEST

UNIT_MAIN("manager/endpoints/overlaps", a_busy_pool_or_an_unreadable_socket_table_delays_the_stop,
          the_old_task_stops_after_its_last_client_or_a_time_limit,
          its_clients_delay_no_update_drain_removal_or_restart)
