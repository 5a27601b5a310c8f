/* subscription_test.c - tests the life of a subscription: following, credit, pauses, its end. */
#include "tests/lib/snapshots.h"
#include "tests/unit/manager/logbroker/rig.h"

START_TEST(followed_lines_come_as_they_arrive)
{
    begin();
    subscribe(true);
    says(1, "9");
    says(0, "1");
    says(1, "58");
    then_told("b9 a1 b5 b8 ");
    given_wait(g, 60000);
    then_told("b9 a1 b5 b8 ");
    end();
}
END_TEST

START_TEST(new_tasks_of_a_followed_service_join_by_themselves)
{
    begin();
    subscribe(true);
    tasks[3] = given_task(g, "web", 4, TASK_STATE__ASSIGNED, "a");
    given_settle(g);
    ck_assert_uint_eq(n_sent, 3); /* it has no log yet */
    given_report(g, tasks[3], TASK_STATE__RUNNING);
    given_settle(g);
    ck_assert_uint_eq(n_sent, 4);
    raw_says(0, 3, last_start(3)->stream, "1", false, "");
    then_told("d1 ");
    given_service(g, "db", 1);
    given_report(g, given_task(g, "db", 1, TASK_STATE__ASSIGNED, "a"), TASK_STATE__RUNNING);
    given_settle(g);
    ck_assert_uint_eq(n_sent, 4); /* not followed */
    end();
}
END_TEST

START_TEST(a_follower_goes_on_after_the_last_line_when_a_node_is_back)
{
    begin();
    subscribe(true);
    says(1, "35");
    uint64_t old = last_start(1)->stream;
    session(1, false);
    then_told("b3 b5 !b ");
    says(0, "4");
    session(1, true);
    ck_assert_uint_eq(n_sent, 4);
    ck_assert_int_eq(last_start(1)->since, 5 * S + 1);
    ck_assert_int_eq(last_start(1)->tail, -1);
    ck_assert_uint_ne(last_start(1)->stream, old);
    raw_says(1, 1, old, "6", false, ""); /* late, under the old number */
    says(1, "6");
    then_told("b3 b5 !b a4 b6 ");
    session(1, false);
    then_told("b3 b5 !b a4 b6 !b "); /* away again, told again */
    end();
}
END_TEST

START_TEST(without_following_a_lost_session_ends_its_sources)
{
    begin();
    subscribe(false);
    says(1, "2");
    session(1, false);
    ends(0);
    ends(2);
    then_told("!b b2 end");
    end();
}
END_TEST

START_TEST(following_ends_when_the_service_is_gone)
{
    begin();
    subscribe(true);
    Change *c = given_change(g);
    change_remove_service(c, the_service(g, "web")->id);
    for (int i = 0; i < 3; i++)
        change_remove_task(c, tasks[i]);
    given_update(g, c);
    given_settle(g);
    ends(0);
    says(1, "7");
    ends(1);
    then_told("b7 ");
    given_wait(g, 6000); /* the third agent keeps silent, and there is nothing to wait for */
    given_settle(g);
    then_told("b7 end");
    end();
}
END_TEST

START_TEST(following_a_task_ends_with_the_task)
{
    begin();
    struct err e;
    struct log_query q = {
        .tasks = &tasks[0], .n_tasks = 1, .follow = true, .want_stdout = true, .tail = -1};
    ck_assert_ptr_nonnull(logbroker_subscribe(b, &q, &sink, NULL, &e));
    given_settle(g);
    says(0, "1");
    given_report(g, tasks[0], TASK_STATE__COMPLETE);
    given_settle(g);
    then_told("a1 ");
    says(0, "2");
    ends(0);
    then_told("a1 a2 end");
    end();
}
END_TEST

START_TEST(a_paused_client_leaves_agents_without_credit)
{
    begin();
    subscribe(true);
    logbroker_pause(sub);
    struct sent *s = last_start(0);
    for (uint32_t i = 0; i < s->credit; i++)
        says(0, "1");
    given_wait(g, 10000);
    then_told("");
    ck_assert_uint_eq(s->given, 0);
    logbroker_resume(sub);
    given_settle(g);
    ck_assert_uint_eq(n_lines, s->credit);
    ck_assert_uint_eq(s->given, s->credit);
    end();
}
END_TEST

START_TEST(pausing_from_inside_a_line_stops_after_it)
{
    begin();
    subscribe(true);
    act_on_line = 'p';
    says(0, "123");
    then_told("a1 ");
    logbroker_resume(sub);
    given_settle(g);
    then_told("a1 a2 ");
    end();
}
END_TEST

START_TEST(who_sends_more_than_its_credit_is_cut_off)
{
    begin();
    subscribe(true);
    logbroker_pause(sub);
    struct sent *s = last_start(0);
    for (uint32_t i = 0; i < s->credit; i++)
        says(0, "1");
    ck_assert(!s->stopped);
    says(0, "1");
    ck_assert(s->stopped);
    logbroker_resume(sub);
    given_settle(g);
    ck_assert_uint_eq(n_lines, s->credit);
    end();
}
END_TEST

START_TEST(why_a_log_ended_is_heard_though_the_credit_is_used_up)
{
    begin();
    subscribe(true);
    logbroker_pause(sub);
    struct sent *s = last_start(0);
    for (uint32_t i = 0; i < s->credit; i++)
        says(0, "");
    given_settle(g);
    for (uint32_t i = 0; i < s->given; i++)
        says(0, "1");
    raw_says(0, 0, s->stream, "", true, "the log was removed");
    ck_assert(!s->stopped);
    logbroker_resume(sub);
    given_settle(g);
    ck_assert_ptr_nonnull(strstr(buf_str(&told), "!a/0"));
    ck_assert_uint_eq(n_lines, s->given);
    end();
}
END_TEST

START_TEST(many_lines_pass_within_the_credit)
{
    begin();
    subscribe(true);
    struct sent *s = last_start(0);
    uint64_t used = 0;
    for (int i = 0; i < 20000; i++) {
        ck_assert_uint_lt(used, s->credit + s->given);
        says(0, "1");
        used++;
    }
    ck_assert_uint_eq(n_lines, 20000);
    ck_assert(!s->stopped);
    end();
}
END_TEST

START_TEST(messages_without_lines_give_their_credit_back)
{
    begin();
    subscribe(true);
    struct sent *s = last_start(0);
    for (int i = 0; i < 1000; i++)
        says(0, "");
    ck_assert(!s->stopped);
    ck_assert_uint_ge(s->credit + s->given, 1000);
    end();
}
END_TEST

START_TEST(unsubscribing_stops_all_agents)
{
    begin();
    subscribe(true);
    logbroker_unsubscribe(sub);
    for (int i = 0; i < 3; i++)
        ck_assert(last_start(i)->stopped);
    ck_assert_uint_eq(logbroker_subscriptions(b), 0);
    last_start(0)->stopped = false;
    says(0, "1"); /* it has not heard: it is told again */
    ck_assert(last_start(0)->stopped);
    then_told("");
    end();
}
END_TEST

START_TEST(unsubscribing_from_inside_a_line_is_allowed)
{
    begin();
    subscribe(true);
    act_on_line = 'u';
    says(0, "123");
    then_told("a1 ");
    ck_assert(last_start(2)->stopped);
    ck_assert_uint_eq(logbroker_subscriptions(b), 0);
    end();
}
END_TEST

START_TEST(a_removed_node_is_not_waited_for)
{
    begin();
    struct err e;
    struct log_query q = {
        .tasks = &tasks[1], .n_tasks = 1, .follow = true, .want_stdout = true, .tail = -1};
    sub = logbroker_subscribe(b, &q, &sink, NULL, &e);
    given_settle(g);
    session(1, false);
    given_report(g, tasks[1], TASK_STATE__FAILED);
    then_told("!b ");
    Change *c = given_change(g);
    change_remove_node(c, nodes[1]);
    given_update(g, c);
    given_settle(g);
    then_told("!b end");
    end();
}
END_TEST

START_TEST(a_service_followed_through_many_restarts_keeps_only_what_is_there)
{
    begin();
    subscribe(true);
    for (int i = 0; i < 2000; i++) {
        tasks[3] = given_task(g, "web", 4, TASK_STATE__ASSIGNED, "a");
        given_report(g, tasks[3], TASK_STATE__RUNNING);
        given_settle(g);
        uint64_t stream = last_start(3)->stream;
        raw_says(0, 3, stream, "1", true, "");
        Change *c = given_change(g);
        change_remove_task(c, tasks[3]);
        given_update(g, c);
        given_settle(g);
    }
    ck_assert_uint_eq(n_lines, 2000);
    ck_assert_uint_eq(sub->by_task.len, 3);
    end();
}
END_TEST

START_TEST(a_task_that_comes_with_a_snapshot_is_followed_and_no_other_twice)
{
    begin();
    struct buf before = given_snapshot(g);
    tasks[3] = given_task(g, "web", 4, TASK_STATE__ASSIGNED, "a");
    given_report(g, tasks[3], TASK_STATE__RUNNING);
    struct buf after = given_snapshot(g);
    when_restored(g, &before);
    subscribe(true);
    ck_assert_uint_eq(n_sent, 3);

    when_restored(g, &after);
    given_settle(g);

    ck_assert_uint_eq(n_sent, 4);
    raw_says(0, 3, last_start(3)->stream, "1", false, "");
    then_told("d1 ");
    end();
}
END_TEST

/* The nodes' kept logs are the sources sent[3] to sent[5]. The tasks' own logs are empty. */
static void search(void)
{
    struct id web = the_service(g, "web")->id;
    const struct log_query q = {
        .services = &web, .n_services = 1, .want_stdout = true, .tail = -1, .is_search = true};
    sub = logbroker_subscribe(b, &q, &sink, NULL, NULL);
    given_settle(g);
    ck_assert_uint_eq(n_sent, 6);
    for (int i = 0; i < 3; i++)
        ends(i);
}

/* `n` lines with the text `text`, and the end. */
static void has_kept(int node, struct id service, struct id task, char *text, size_t n)
{
    LogLine line = LOG_LINE__INIT;
    CLEANUP(freep) LogLine **lines = xcalloc(n + 1, sizeof(LogLine *));
    LogsData m = LOGS_DATA__INIT;
    line.task_id = (ProtobufCBinaryData){ID_BYTES, task.b};
    line.service_id = (ProtobufCBinaryData){ID_BYTES, service.b};
    line.at_ns = (text[0] - '0') * S;
    line.data = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    for (m.lines = lines; m.n_lines < n; m.n_lines++)
        lines[m.n_lines] = &line;
    for (size_t i = 3; i < 6; i++)
        m.source = id_equal(sent[i].node, nodes[node]) ? sent[i].stream : m.source;
    m.end = true;
    CLEANUP(freep) uint8_t *out = xmalloc(logs_data__get_packed_size(&m));
    logbroker_on_note(b, nodes[node], METHOD__LOGS_DATA, out, logs_data__pack(&m, out));
    given_settle(g);
}

START_TEST(a_search_waits_for_the_oldest_lines_but_not_for_a_silent_node)
{
    begin();
    search();
    has_kept(0, the_service(g, "web")->id, (struct id){{1}}, "5", LOG_WINDOW_LINES);
    has_kept(1, the_service(g, "web")->id, (struct id){{2}}, "1", 1);
    then_told("");
    given_wait(g, LOG_SILENCE_MS);
    ck_assert_int_eq(strncmp(buf_str(&told), "!c 1 5 5 ", 9), 0);
    ck_assert(ended && n_lines == LOG_WINDOW_LINES + 1);
    end();
}
END_TEST

START_TEST(a_node_has_kept_no_lines_of_another_service_or_of_another_nodes_task)
{
    begin();
    search();
    has_kept(0, (struct id){{9}}, (struct id){{1}}, "1", 1);
    has_kept(1, the_service(g, "web")->id, tasks[0], "2", 1);
    has_kept(2, the_service(g, "web")->id, (struct id){{1}}, "3", 1);
    then_told("!a !b 3 end");
    end();
}
END_TEST

UNIT_MAIN("manager/logbroker/subscription",
          a_search_waits_for_the_oldest_lines_but_not_for_a_silent_node,
          a_node_has_kept_no_lines_of_another_service_or_of_another_nodes_task,
          followed_lines_come_as_they_arrive, new_tasks_of_a_followed_service_join_by_themselves,
          a_follower_goes_on_after_the_last_line_when_a_node_is_back,
          without_following_a_lost_session_ends_its_sources,
          following_ends_when_the_service_is_gone, following_a_task_ends_with_the_task,
          a_paused_client_leaves_agents_without_credit, pausing_from_inside_a_line_stops_after_it,
          who_sends_more_than_its_credit_is_cut_off,
          why_a_log_ended_is_heard_though_the_credit_is_used_up, many_lines_pass_within_the_credit,
          messages_without_lines_give_their_credit_back, unsubscribing_stops_all_agents,
          unsubscribing_from_inside_a_line_is_allowed, a_removed_node_is_not_waited_for,
          a_service_followed_through_many_restarts_keeps_only_what_is_there,
          a_task_that_comes_with_a_snapshot_is_followed_and_no_other_twice)
