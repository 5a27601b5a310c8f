/* logbroker_test.c - tests what is asked of agents, in which order their lines come, and who is
 * left out: manager/logbroker over rig.h. */
#include "common/net/throttle.h"
#include "tests/lib/log_count.h"
#include "tests/unit/manager/logbroker/rig.h"

START_TEST(lines_of_all_tasks_come_in_the_order_of_their_times)
{
    begin();
    subscribe(false);
    ck_assert_uint_eq(n_sent, 3);
    says(0, "149");
    says(1, "25");
    then_told("");
    says(2, "3");
    then_told("a1 b2 c3 "); /* of c nothing is here: the next may be before 4 */
    ends(2);
    then_told("a1 b2 c3 a4 b5 ");
    ends(1);
    then_told("a1 b2 c3 a4 b5 a9 ");
    ends(0);
    then_told("a1 b2 c3 a4 b5 a9 end");
    ck_assert_uint_eq(logbroker_subscriptions(b), 0);
    end();
}
END_TEST

START_TEST(what_was_asked_for_is_what_agents_are_asked_for)
{
    begin();
    struct err e;
    struct log_query q = {.tasks = &tasks[1],
                          .n_tasks = 1,
                          .want_stderr = true,
                          .since_ns = 5 * S,
                          .until_ns = 9 * S,
                          .tail = 7};
    ck_assert_ptr_nonnull(logbroker_subscribe(b, &q, &sink, NULL, &e));
    ck_assert_uint_eq(n_sent, 0); /* from the loop, not from inside the call */
    given_settle(g);
    ck_assert_uint_eq(n_sent, 1);
    struct sent *s = last_start(1);
    ck_assert(id_equal(s->node, nodes[1]));
    ck_assert(!s->follow && !s->want_stdout && s->want_stderr);
    ck_assert_int_eq(s->since, 5 * S);
    ck_assert_int_eq(s->tail, 7);
    ends(1);
    then_told("end");
    end();
}
END_TEST

START_TEST(a_window_full_of_lines_is_passed_on_though_a_source_is_silent)
{
    begin();
    subscribe(false);
    char times[LOG_WINDOW_LINES / LOG_CREDIT_MAX + 1] = "";
    memset(times, '1', sizeof(times) - 1);
    ck_assert_uint_eq(last_start(0)->credit, LOG_CREDIT_MAX);
    for (int i = 0; i < LOG_CREDIT_MAX; i++) {
        ck_assert_uint_eq(n_lines, 0);
        says(0, times);
    }
    ck_assert_uint_eq(n_lines, 1);
    says(0, "");
    end();
}
END_TEST

START_TEST(who_does_not_answer_is_left_out_after_five_seconds)
{
    begin();
    subscribe(false);
    says(0, "1");
    ends(0);
    says(1, "2");
    ends(1);
    given_wait(g, 4900);
    then_told("");
    given_wait(g, 200);
    given_settle(g);
    then_told("!c/2 a1 b2 end");
    ck_assert(last_start(2)->stopped);
    end();
}
END_TEST

START_TEST(a_source_that_goes_on_talking_is_not_left_out)
{
    begin();
    subscribe(false);
    ends(0);
    ends(1);
    for (int i = 0; i < 4; i++) {
        given_wait(g, 3000);
        says(2, "1");
    }
    ends(2);
    then_told("c1 c1 c1 c1 end");
    end();
}
END_TEST

START_TEST(a_node_without_a_session_is_told_once_and_holds_up_nobody)
{
    begin();
    tasks[3] = given_task(g, "web", 4, TASK_STATE__RUNNING, "b");
    up[1] = false;
    subscribe(false);
    then_told("!b ");
    says(0, "1");
    ends(0);
    ends(2);
    then_told("!b a1 end");
    end();
}
END_TEST

START_TEST(a_task_whose_log_cannot_be_read_says_why)
{
    begin();
    subscribe(false);
    raw_says(1, 1, last_start(1)->stream, "2", true, "read json.log: Input/output error");
    ends(0);
    ends(2);
    then_told("!b/1 b2 end");
    end();
}
END_TEST

START_TEST(only_tasks_that_left_a_log_are_read)
{
    begin();
    tasks[3] = given_task(g, "web", 4, TASK_STATE__PENDING, NULL);
    tasks[4] = given_task(g, "web", 5, TASK_STATE__ASSIGNED, "a");
    given_report(g, tasks[4], TASK_STATE__REJECTED); /* it never had a container */
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__FAILED;
    status.at_ns = loop_wall_ns(g->loop);
    status.container_id =
        (char *)"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
    tasks[5] = given_task(g, "web", 6, TASK_STATE__ASSIGNED, "a");
    Change *c = given_change(g);
    change_report_task(c, tasks[5], nodes[0], &status);
    given_update(g, c);
    subscribe(false);
    ck_assert_uint_eq(n_sent, 4);
    ck_assert(id_equal(last_start(5)->node, nodes[0]));
    end();
}
END_TEST

START_TEST(a_worker_is_believed_only_about_its_own)
{
    begin();
    subscribe(true);
    raw_says(1, 0, last_start(0)->stream, "1", false, ""); /* another's source */
    then_told("");
    ck_assert(!last_start(0)->stopped);
    raw_says(1, 0, last_start(1)->stream, "1", false, ""); /* another's task */
    then_told("!b/1 ");
    ck_assert(last_start(1)->stopped);
    raw_says(1, 1, 12345, "1", false, ""); /* no source at all */
    ck_assert_uint_eq(stops_of_unknown, 1);
    uint8_t junk[] = {0xff, 0xff, 0xff};
    logbroker_on_note(b, nodes[1], METHOD__LOGS_DATA, junk, sizeof(junk));
    logbroker_on_note(b, nodes[1], METHOD__HEARTBEAT, junk, sizeof(junk));
    says(0, "5");
    then_told("!b/1 a5 ");
    end();
}
END_TEST

START_TEST(lines_that_are_not_believed_do_not_fill_our_own_log)
{
    uint8_t junk[] = {0xff, 0xff, 0xff};
    begin();
    subscribe(true);
    log_count_begin();
    for (int i = 0; i < 100; i++) {
        logbroker_on_note(b, nodes[1], METHOD__LOGS_DATA, junk, sizeof(junk));
        raw_says(1, 0, last_start(0)->stream, "1", false, "");
    }
    ck_assert_uint_eq(log_count_end(), 2 * THROTTLE_LINES);
    end();
}
END_TEST

/* A message whose lines cannot be read, but that says under which number they come. */
static void says_garbage(int node, uint64_t stream)
{
    LogsData m = LOGS_DATA__INIT;
    uint8_t out[64];
    m.source = stream;
    size_t n = logs_data__pack(&m, out);
    out[n++] = 2 << 3 | 2; /* a line of one byte, which is the beginning of something */
    out[n++] = 1;
    out[n++] = 0x0a;
    logbroker_on_note(b, nodes[node], METHOD__LOGS_DATA, out, n);
    given_settle(g);
}

START_TEST(lines_that_nobody_waits_for_are_not_looked_at)
{
    begin();
    subscribe(true);
    says_garbage(1, 12345);
    ck_assert_uint_eq(stops_of_unknown, 1); /* as if it could be read */
    says_garbage(1, last_start(0)->stream);
    then_told("");
    end();
}
END_TEST

START_TEST(a_source_whose_lines_cannot_be_read_is_read_no_further)
{
    begin();
    subscribe(true);
    says_garbage(1, last_start(1)->stream);
    then_told("!b/1 ");
    ck_assert(last_start(1)->stopped);
    says(0, "5");
    then_told("!b/1 a5 ");
    end();
}
END_TEST

START_TEST(a_message_of_two_bytes_a_field_is_not_unpacked)
{
    begin();
    subscribe(true);
    LogsData m = LOGS_DATA__INIT;
    struct buf out = {0};
    m.source = last_start(1)->stream;
    uint8_t head[16];
    buf_add(&out, head, logs_data__pack(&m, head));
    for (int i = 0; i < 200000; i++)
        buf_add(&out, "\x78\x01", 2); /* none that we know: it would do no harm, and cost much */
    logbroker_on_note(b, nodes[1], METHOD__LOGS_DATA, out.data, out.len);
    given_settle(g);
    then_told("!b/1 ");
    ck_assert(last_start(1)->stopped);
    buf_done(&out);
    end();
}
END_TEST

START_TEST(a_full_wire_is_tried_again)
{
    begin();
    full_wire = 4;
    subscribe(false);
    ck_assert_uint_eq(n_sent, 0);
    given_wait(g, 250);
    ck_assert_uint_eq(n_sent, 3);
    then_told("");
    for (int i = 0; i < 3; i++)
        ends(i);
    then_told("end");
    end();
}
END_TEST

START_TEST(a_wire_that_stays_full_is_an_error_after_five_seconds)
{
    begin();
    full_wire = 1000000;
    subscribe(false);
    given_wait(g, 6000);
    given_settle(g);
    then_told("!a/0 !b/1 !c/2 end");
    end();
}
END_TEST

START_TEST(when_the_leader_changes_clients_are_told_to_ask_again)
{
    begin();
    subscribe(true);
    says(0, "1");
    logbroker_pause(sub);
    says(0, "2");
    logbroker_free(STEAL(b));
    then_told("a1 end: the leader changed: try again");
    end();
}
END_TEST

static void then_refused(const struct log_query *q, int code, const char *words)
{
    struct err e = {0};
    ck_assert_ptr_null(logbroker_subscribe(b, q, &sink, NULL, &e));
    ck_assert_int_eq(e.code, code);
    ck_assert_ptr_nonnull(strstr(e.msg, words));
}

START_TEST(what_cannot_be_read_is_refused_in_words)
{
    begin();
    struct id nobody = {.b = {42}};
    struct log_query q = {.tasks = tasks, .n_tasks = 1};
    then_refused(&q, ERR_INVALID, "at least one stream");
    q = (struct log_query){.want_stdout = true};
    then_refused(&q, ERR_INVALID, "no service and no task");
    q = (struct log_query){.want_stdout = true, .services = &nobody, .n_services = 1};
    then_refused(&q, ERR_NOT_FOUND, "service ");
    q = (struct log_query){.want_stdout = true, .tasks = &nobody, .n_tasks = 1};
    then_refused(&q, ERR_NOT_FOUND, "task ");
    q = (struct log_query){.want_stdout = true, .follow = true, .tasks = tasks, .n_tasks = 1};
    for (int i = 0; i < LOG_SUBSCRIPTIONS_MAX; i++)
        ck_assert_ptr_nonnull(logbroker_subscribe(b, &q, &sink, NULL, NULL));
    then_refused(&q, ERR_LIMIT, "too many");
    many_end = true;
    end();
}
END_TEST

UNIT_MAIN("manager/logbroker/logbroker", lines_of_all_tasks_come_in_the_order_of_their_times,
          what_was_asked_for_is_what_agents_are_asked_for,
          a_window_full_of_lines_is_passed_on_though_a_source_is_silent,
          who_does_not_answer_is_left_out_after_five_seconds,
          a_source_that_goes_on_talking_is_not_left_out,
          a_node_without_a_session_is_told_once_and_holds_up_nobody,
          a_task_whose_log_cannot_be_read_says_why, only_tasks_that_left_a_log_are_read,
          lines_that_nobody_waits_for_are_not_looked_at,
          a_source_whose_lines_cannot_be_read_is_read_no_further,
          a_message_of_two_bytes_a_field_is_not_unpacked, a_worker_is_believed_only_about_its_own,
          lines_that_are_not_believed_do_not_fill_our_own_log, a_full_wire_is_tried_again,
          a_wire_that_stays_full_is_an_error_after_five_seconds,
          when_the_leader_changes_clients_are_told_to_ask_again,
          what_cannot_be_read_is_refused_in_words)
