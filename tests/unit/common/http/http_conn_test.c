/* http_conn_test.c - tests common/http/http_server.c: how connections end, and what
 * becomes of the request in hand. */
#include "tests/unit/common/http/http_fixture.h"

START_TEST(a_client_that_leaves_is_told_once)
{
    given_server(NULL);
    say(GET("/wait"));
    run_until(seen.waiting != NULL);
    stream_close(client.s);
    run_until(seen.n_aborts == 1);
    run_until(http_server_connections(server) == 0);
    ck_assert_uint_eq(seen.n_aborts, 1);
    server_done();
}
END_TEST

static void note_abort_only(struct http_request *r, void *arg)
{
    (void)r, (void)arg;
    seen.n_aborts++;
}

START_TEST(a_request_outlives_its_client_until_it_is_ended)
{
    static const struct http_watch w = {.on_abort = note_abort_only};
    given_server(NULL);
    say(GET("/wait"));
    run_until(seen.waiting != NULL);
    http_watch(seen.waiting, &w, NULL);
    stream_close(client.s);
    run_until(seen.n_aborts == 1);
    bool closed = false;
    http_server_close(server, net_note_true, &closed);
    run_for(20);
    ck_assert(!closed);
    http_reply(seen.waiting, 200, NULL, "nobody hears", 12);
    run_until(closed);
    heard_done(&client);
    net_stop();
}
END_TEST

static bool is_unwelcome(void *arg, struct stream *s)
{
    (void)s;
    return *(bool *)arg;
}

START_TEST(a_connection_that_is_refused_later_ends_and_its_request_is_told)
{
    bool unwelcome = false;
    given_server(NULL);
    say(GET("/wait"));
    run_until(seen.waiting != NULL);
    http_server_sweep(server, is_unwelcome, &unwelcome);
    run_for(20);
    ck_assert_uint_eq(http_server_connections(server), 1);
    unwelcome = true;
    http_server_sweep(server, is_unwelcome, &unwelcome);
    run_until(seen.n_aborts == 1);
    run_until(http_server_connections(server) == 0);
    run_until(client.n_eofs == 1 || client.n_closes == 1);
    server_done();
}
END_TEST

START_TEST(a_connection_that_is_refused_later_still_gets_its_answer)
{
    static const struct http_watch w = {.on_abort = note_abort_only};
    bool unwelcome = true;
    given_server(NULL);
    say(GET("/wait") GET("/next"));
    run_until(seen.waiting != NULL);
    http_watch(seen.waiting, &w, NULL);
    http_server_sweep(server, is_unwelcome, &unwelcome);
    run_until(seen.n_aborts == 1);
    http_reply(seen.waiting, 200, NULL, "last", 4);
    run_until(client.n_eofs == 1);
    ck_assert_str_eq(answer_body(), "last");
    ck_assert_uint_eq(seen.n_requests, 1);
    server_done();
}
END_TEST

START_TEST(a_client_that_only_half_closes_still_gets_its_answer)
{
    static const struct http_watch w = {.on_abort = note_abort_only};
    given_server(NULL);
    say(GET("/wait"));
    stream_shutdown_write(client.s);
    run_until(seen.waiting != NULL);
    http_watch(seen.waiting, &w, NULL);
    run_until(seen.n_aborts == 1);
    http_reply(seen.waiting, 200, NULL, "late", 4);
    run_until(client.n_eofs == 1);
    ck_assert_str_eq(answer_body(), "late");
    server_done();
}
END_TEST

START_TEST(a_client_that_half_closes_and_then_goes_is_told_twice)
{
    static const struct http_watch w = {.on_abort = note_abort_only};
    given_server(NULL);
    say(GET("/stream"));
    stream_shutdown_write(client.s);
    run_until(seen.waiting != NULL);
    http_watch(seen.waiting, &w, NULL);
    run_until(seen.n_aborts == 1);
    ck_assert_ptr_nonnull(http_request_stream(seen.waiting));
    stream_close(client.s);
    run_until(client.s == NULL);
    http_reply_chunk(seen.waiting, "nobody reads", 12);
    run_until(seen.n_aborts == 2);
    ck_assert_ptr_null(http_request_stream(seen.waiting));
    http_drop(seen.waiting);
    server_done();
}
END_TEST

START_TEST(connections_beyond_the_limit_are_told_so)
{
    const struct http_server_options opt = {.max_connections = 1};
    struct heard second;
    given_server(&opt);
    given_client(&second);
    run_until(second.n_eofs == 1);
    ck_assert(answer_has(&second, "HTTP/1.1 503 "));
    heard_done(&second);
    say(GET("/x"));
    run_until(answer_has(&client, "GET /x"));
    server_done();
}
END_TEST

START_TEST(closing_the_server_lets_a_request_finish)
{
    bool closed = false;
    given_server(NULL);
    static const struct http_watch w = {.on_abort = note_abort_only};
    say(GET("/wait"));
    run_until(seen.waiting != NULL);
    http_watch(seen.waiting, &w, NULL);
    http_server_close(server, net_note_true, &closed);
    run_until(seen.n_aborts == 1);
    http_reply(seen.waiting, 200, NULL, "bye", 3);
    run_until(client.n_eofs == 1);
    ck_assert_str_eq(answer_body(), "bye");
    ck_assert(answer_has(&client, "Connection: close\r\n"));
    heard_done(&client);
    run_until(closed);
    net_stop();
}
END_TEST

START_TEST(an_answer_that_nobody_reads_does_not_keep_the_server_from_closing)
{
    static const uint8_t block[64 * 1024];
    const struct http_server_options opt = {.last_timeout_ms = 50};
    bool closed = false;
    given_server(&opt);
    say(GET("/stream"));
    run_until(answer_has(&client, "\r\n\r\n"));
    stream_pause_read(client.s);
    while (http_reply_chunk(seen.waiting, block, sizeof(block)))
        ;
    http_reply_end(seen.waiting);
    http_server_close(server, net_note_true, &closed);
    run_until(closed);
    heard_done(&client);
    net_stop();
}
END_TEST

UNIT_MAIN("common/http_conn", a_client_that_leaves_is_told_once,
          a_request_outlives_its_client_until_it_is_ended,
          a_connection_that_is_refused_later_ends_and_its_request_is_told,
          a_connection_that_is_refused_later_still_gets_its_answer,
          a_client_that_only_half_closes_still_gets_its_answer,
          a_client_that_half_closes_and_then_goes_is_told_twice,
          connections_beyond_the_limit_are_told_so, closing_the_server_lets_a_request_finish,
          an_answer_that_nobody_reads_does_not_keep_the_server_from_closing)
