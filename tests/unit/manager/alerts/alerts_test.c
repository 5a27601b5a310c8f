/* alerts_test.c - delivery: retries, a change of leader, repeats, and a manager without a quorum.
 */
#include "manager/alerts/alerts.h"

#include "common/clock.h"
#include "common/mem.h"
#include "manager/alerts/channel.h"
#include "manager/alerts/state/receivers.h"
#include "manager/health/state/timeline.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

#define ALERT_ANSWER_MS 20000

static struct given *g;
static struct alerts *alerts;
static struct id own, other, receiver, asked;
static AlertSend *last;
static unsigned n_sent;
static bool records;

static int on_send(void *arg, struct id node, uint16_t method, const void *p, size_t n)
{
    (void)method;
    (void)arg;
    ck_assert(id_equal(node, own) || id_equal(node, other));
    message_freep(&last);
    last = alert_send__unpack(NULL, n, p);
    asked = node;
    n_sent++;
    return 0;
}

static bool is_recording(void *arg)
{
    (void)arg;
    return records;
}

static const struct alerts_ops ops = {is_recording};

static struct id given_manager(const char *name)
{
    struct id id = given_node(g, name);
    Node *o = node_copy(store_node(g->store, id)->o);
    o->spec->role = NODE_SPEC__ROLE__MANAGER;
    Change *c = given_change(g);
    change_put_node(c, o);
    given_update(g, c);
    return id;
}

static struct id add_receiver(const char *name, AlertReceiver__Format format)
{
    AlertState state = ALERT_STATE__INIT;
    AlertReceiver r = ALERT_RECEIVER__INIT;
    struct id id = id_new(g->loop);
    r.version = ALERT_RECORD_VERSION;
    r.format = format;
    r.url = (char *)"https://receiver.invalid/";
    r.state = &state;
    Change *c = given_change(g);
    change_put_resource(c, receiver_resource(id, name, &r));
    given_update(g, c);
    return id;
}

static void given_receiver(AlertReceiver__Format format)
{
    g = given_new();
    n_sent = 0;
    records = true;
    own = given_manager("m1");
    other = given_manager("m2");
    (void)given_node(g, "worker");
    given_calls(g, on_send, NULL);
    receiver = add_receiver("r", format);
    alerts = alerts_new(g->loop, g->store, g->calls, own, &ops, NULL);
}

static void all_done(void)
{
    alerts_free(alerts);
    message_freep(&last);
    given_free(g);
}

static TimelineEntry trouble(void)
{
    TimelineEntry e = TIMELINE_ENTRY__INIT;
    e.phase = TIMELINE_ENTRY__PHASE__BEGIN;
    e.level = TIMELINE_ENTRY__LEVEL__ERROR;
    e.at_ns = loop_wall_ns(g->loop);
    e.subject = (char *)"worker";
    e.message = (char *)"is down";
    return e;
}

static void when_open(size_t n)
{
    TimelineEntry e = trouble(), *open[] = {&e};
    TimelineHead head = TIMELINE_HEAD__INIT;
    head.format = TIMELINE_FORMAT;
    head.open = open;
    head.n_open = n;
    Change *c = given_change(g);
    change_put_resource(c, timeline_head_resource(&head));
    given_update(g, c);
}

static void when_answered(const char *error, uint64_t retry_after_ms)
{
    AlertSent sent = ALERT_SENT__INIT;
    CLEANUP(buf_done) struct buf packed = {0};
    sent.number = last->number;
    sent.error = (char *)error;
    sent.retry_after_ms = retry_after_ms;
    message_pack(&sent.base, &packed);
    node_calls_on_note(g->calls, asked, METHOD__ALERT_SENT, packed.data, packed.len);
    given_settle(g);
}

static void when_leader_changes(void)
{
    alerts_free(alerts);
    alerts = alerts_new(g->loop, g->store, g->calls, own, &ops, NULL);
}

static void then_sent(unsigned n, const char *text)
{
    ck_assert_uint_eq(n_sent, n);
    ck_assert(last->body.len == 0 || memmem(last->body.data, last->body.len, text, strlen(text)));
}

START_TEST(a_message_is_repeated_until_it_is_accepted_and_then_by_no_leader)
{
    given_receiver(ALERT_RECEIVER__FORMAT__NTFY);
    when_open(1);
    given_wait(g, ALERT_GATHER_MS);
    then_sent(1, "ERROR: worker is down");
    when_answered("HTTP status 429", 50000);
    ck_assert_str_eq(alerts_state(alerts, receiver)->error, "HTTP status 429 (from m1)");
    given_wait(g, 49000);
    ck_assert_uint_eq(n_sent, 1);
    given_wait(g, 1000);
    then_sent(2, "ERROR: worker is down");
    ck_assert(id_equal(asked, other));

    when_leader_changes();
    given_wait(g, ALERT_GATHER_MS);
    then_sent(3, "ERROR: worker is down");
    given_wait(g, ALERT_ANSWER_MS + 2000);
    then_sent(4, "ERROR: worker is down");
    when_answered("", 0);
    when_leader_changes();
    given_wait(g, ALERT_RETRY_MS_MAX);
    ck_assert_uint_eq(n_sent, 4);
    ck_assert_str_eq(alerts_state(alerts, receiver)->error, "");
    when_open(0);
    given_wait(g, ALERT_GATHER_MS);
    then_sent(5, "RESOLVED: worker is down");
    then_sent(5, "  from 20"); /* the time is that of the beginning */
    all_done();
}
END_TEST

START_TEST(alertmanager_hears_again_what_is_firing_and_nothing_is_written)
{
    given_receiver(ALERT_RECEIVER__FORMAT__ALERTMANAGER);
    when_open(1);
    given_wait(g, ALERT_GATHER_MS);
    when_answered("", 0);
    uint64_t index = store_index(g->store);
    given_wait(g, ALERT_REPEAT_MS);
    then_sent(2, "worker is down");
    when_answered("", 0);
    ck_assert_uint_eq(store_index(g->store), index);
    when_open(0);
    given_wait(g, ALERT_GATHER_MS);
    when_answered("", 0);
    given_wait(g, ALERT_RETRY_MS_MAX);
    ck_assert_uint_eq(n_sent, 3);
    all_done();
}
END_TEST

START_TEST(a_heartbeat_writes_only_when_it_begins_to_fail)
{
    given_receiver(ALERT_RECEIVER__FORMAT__HEARTBEAT);
    uint64_t index = store_index(g->store);
    given_wait(g, 0);
    for (unsigned i = 1; i <= 3; i++) {
        ck_assert_uint_eq(n_sent, i);
        when_answered("", 0);
        given_wait(g, ALERT_REPEAT_MS);
    }
    ck_assert_uint_eq(store_index(g->store), index);
    given_wait(g, 10 * (uint64_t)ALERT_REPEAT_MS);
    ck_assert_uint_gt(n_sent, 10);
    ck_assert_uint_eq(store_index(g->store), index + 1);
    all_done();
}
END_TEST

START_TEST(the_heartbeat_stops_while_nothing_can_be_recorded)
{
    given_receiver(ALERT_RECEIVER__FORMAT__HEARTBEAT);
    records = false;
    given_wait(g, 10 * (uint64_t)ALERT_REPEAT_MS);
    ck_assert_uint_eq(n_sent, 0);
    ck_assert_ptr_nonnull(strstr(alerts_state(alerts, receiver)->error, "cannot record"));
    records = true;
    for (unsigned ms = 0; ms < ALERT_REPEAT_MS && n_sent == 0; ms += 1000)
        given_wait(g, 1000);
    when_answered("", 0);
    ck_assert_str_eq(alerts_state(alerts, receiver)->error, "");
    all_done();
}
END_TEST

static bool is_held_back(struct id heartbeat)
{
    return strstr(alerts_state(alerts, heartbeat)->error, "no other receiver") != NULL;
}

START_TEST(the_heartbeat_stops_while_every_other_receiver_fails)
{
    given_receiver(ALERT_RECEIVER__FORMAT__HEARTBEAT);
    (void)add_receiver("first", ALERT_RECEIVER__FORMAT__NTFY);
    when_open(1); /* no message is ever answered */
    given_wait(g, ALERT_UNREACHED_MS);
    ck_assert(!is_held_back(receiver));
    given_wait(g, 3 * (uint64_t)ALERT_REPEAT_MS);
    ck_assert(is_held_back(receiver));
    (void)add_receiver("second", ALERT_RECEIVER__FORMAT__NTFY);
    given_wait(g, 2 * (uint64_t)ALERT_REPEAT_MS);
    ck_assert(!is_held_back(receiver));
    all_done();
}
END_TEST

START_TEST(no_retry_after_delays_an_alert_beyond_the_longest_pause)
{
    given_receiver(ALERT_RECEIVER__FORMAT__DISCORD);
    when_open(1);
    given_wait(g, ALERT_GATHER_MS);
    when_answered("HTTP status 429", 2000000);
    given_wait(g, ALERT_RETRY_MS_MAX);
    then_sent(2, "ERROR: worker is down");
    all_done();
}
END_TEST

static void given_told_by_a_manager_alone(AlertReceiver__Format format)
{
    given_receiver(format);
    alerts_free(alerts);
    alerts = alerts_new_alone(g->loop, g->store, g->calls, own, &ops, NULL);
    const TimelineEntry e = trouble();
    ck_assert(alerts_load(alerts, g->store));
    alerts_raise(alerts, &e);
    given_wait(g, ALERT_GATHER_MS);
    when_answered("", 0);
}

START_TEST(a_manager_alone_ends_its_alert_at_alertmanager_itself)
{
    given_told_by_a_manager_alone(ALERT_RECEIVER__FORMAT__ALERTMANAGER);
    CLEANUP(freep)
    char *end = xasprintf("\"endsAt\":\"%s\"", time_rfc3339(loop_wall_ns(g->loop)).s);
    alerts_clear(alerts, TROUBLE_RECORDED);
    given_wait(g, ALERT_GATHER_MS);
    then_sent(2, end);
    all_done();
}
END_TEST

START_TEST(a_manager_alone_reports_without_writing)
{
    given_told_by_a_manager_alone(ALERT_RECEIVER__FORMAT__NTFY);
    uint64_t index = store_index(g->store);
    const TimelineEntry e = trouble();
    alerts_clear(alerts, TROUBLE_UNRECORDED);
    given_wait(g, ALERT_GATHER_MS);
    then_sent(2, "RESOLVED: worker is down");
    when_answered("", 0);

    alerts_raise(alerts, &e);
    given_wait(g, ALERT_GATHER_MS);
    when_answered("", 0);
    alerts_clear(alerts, TROUBLE_RECORDED);
    given_wait(g, ALERT_RETRY_MS_MAX);
    then_sent(3, "ERROR: worker is down");
    ck_assert_uint_eq(store_index(g->store), index);
    all_done();
}
END_TEST

static void on_tested(void *arg, int rv, const char *error)
{
    (void)error;
    *(int *)arg = rv;
}

START_TEST(a_failed_test_is_repeated_and_only_the_asked_one_must_reach_all)
{
    int verdict = 0;
    given_receiver(ALERT_RECEIVER__FORMAT__NTFY);
    alerts_test(alerts, receiver, on_tested, &verdict);
    given_wait(g, 0);
    ck_assert(last->must_reach_all);
    when_answered("timeout", 0);
    ck_assert_int_eq(verdict, ERR_IO);
    given_wait(g, ALERT_RETEST_MS);
    then_sent(2, "receives the alerts");
    ck_assert(!last->must_reach_all);
    when_answered("", 0);
    ck_assert_str_eq(alerts_state(alerts, receiver)->error, "");
    given_wait(g, ALERT_RETRY_MS_MAX);
    ck_assert_uint_eq(n_sent, 2);
    all_done();
}
END_TEST

UNIT_MAIN("manager/alerts/alerts", a_message_is_repeated_until_it_is_accepted_and_then_by_no_leader,
          alertmanager_hears_again_what_is_firing_and_nothing_is_written,
          a_heartbeat_writes_only_when_it_begins_to_fail,
          the_heartbeat_stops_while_nothing_can_be_recorded,
          the_heartbeat_stops_while_every_other_receiver_fails,
          no_retry_after_delays_an_alert_beyond_the_longest_pause,
          a_manager_alone_ends_its_alert_at_alertmanager_itself,
          a_manager_alone_reports_without_writing,
          a_failed_test_is_repeated_and_only_the_asked_one_must_reach_all)
