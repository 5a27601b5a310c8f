/* http_client_test.c - tests common/http/http_client.c against a server of ours and against raw
 * bytes */
#include "common/http/http_client.h"

#include "tests/unit/common/http/http_fixture.h"

static struct http_client *asker;

/* What the client has heard. */
static struct {
    int status, rv;
    bool until_eof, hijack, pause;
    size_t n_heads, n_ends, n_drains;
    struct buf body;
    char content_type[64], why[ERR_MSG_BYTES];
    struct heard stream;
} got;

static void on_head(struct http_client *c, void *arg, const struct http_response *resp)
{
    const char *type = http_header_get(&resp->headers, "content-type");
    (void)arg;
    got.n_heads++;
    got.status = resp->status;
    got.until_eof = resp->until_eof;
    snprintf(got.content_type, sizeof(got.content_type), "%s", type != NULL ? type : "");
    if (got.hijack) {
        got.stream.s = http_client_hijack(c, &heard_ops, &got.stream);
        asker = NULL;
    }
    if (got.pause)
        http_client_pause(c);
}

static void on_data(struct http_client *c, void *arg, const uint8_t *p, size_t n)
{
    (void)c, (void)arg;
    buf_add(&got.body, p, n);
}

static void on_end(struct http_client *c, void *arg, int rv, const struct err *e)
{
    (void)c, (void)arg;
    got.n_ends++;
    got.rv = rv;
    ck_assert_int_eq(rv < 0, e != NULL);
    snprintf(got.why, sizeof(got.why), "%s", e != NULL ? e->msg : "");
}

static void on_drain(struct http_client *c, void *arg)
{
    (void)c, (void)arg;
    got.n_drains++;
}

static const struct http_client_ops ops = {
    .on_head = on_head, .on_data = on_data, .on_end = on_end, .on_drain = on_drain};

/* `client` (raw bytes) or the server at the other end. */
static void given_asker(bool of_server)
{
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    net_start();
    asker = http_client_new(stream_from_fd(loop, fds[0], NULL, NULL, NULL));
    if (of_server) {
        server = http_server_new(loop, NULL, &test_server_ops, NULL);
        http_server_add(server, stream_from_fd(loop, fds[1], NULL, NULL, NULL));
    } else {
        client.s = stream_from_fd(loop, fds[1], NULL, &heard_ops, &client);
    }
}

static void ask(struct http_client_request q)
{
    got.n_ends = 0;
    got.body.len = 0;
    http_client_request(asker, &q, &ops, NULL);
    ck_assert_uint_eq(got.n_ends, 0);
}

static void done(void)
{
    if (asker != NULL)
        http_client_close(asker);
    if (got.stream.s != NULL || got.stream.n_closes > 0)
        heard_done(&got.stream);
    run_for(1);
    buf_done(&got.body);
    if (server != NULL) {
        server_done();
    } else {
        heard_done(&client);
        net_stop();
    }
}

START_TEST(a_request_is_answered)
{
    given_asker(true);
    ask((struct http_client_request){
        .method = "POST", .target = "/a?a=1", .body = "xy", .body_len = 2});
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, 0);
    ck_assert_int_eq(got.status, 200);
    ck_assert_str_eq(got.content_type, "text/plain");
    ck_assert_str_eq(buf_str(&got.body), "POST /a a=1 [xy]");
    done();
}
END_TEST

START_TEST(the_answer_to_head_has_no_body)
{
    given_asker(true);
    ask((struct http_client_request){.method = "HEAD", .target = "/b"});
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, 0);
    ck_assert_uint_eq(got.body.len, 0);
    done();
}
END_TEST

START_TEST(a_body_may_follow_in_chunks)
{
    given_asker(true);
    ask((struct http_client_request){
        .method = "POST", .target = "/a", .stream_body = true, .content_length = -1});
    http_client_body(asker, "abc", 3);
    http_client_body(asker, "", 0);
    http_client_body(asker, "de", 2);
    http_client_body_end(asker);
    run_until(got.n_ends == 1);
    ck_assert_str_eq(buf_str(&got.body), "POST /a a=- [abcde]");
    done();
}
END_TEST

START_TEST(an_answer_in_pieces_is_told_in_pieces)
{
    given_asker(true);
    ask((struct http_client_request){.method = "GET", .target = "/stream"});
    run_until(got.n_heads == 1);
    http_reply_chunk(seen.waiting, "one", 3);
    run_until(got.body.len == 3);
    http_reply_chunk(seen.waiting, "two", 3);
    http_reply_end(seen.waiting);
    run_until(got.n_ends == 1);
    ck_assert_str_eq(buf_str(&got.body), "onetwo");
    done();
}
END_TEST

START_TEST(an_upgrade_gives_the_stream)
{
    given_asker(true);
    got.hijack = true;
    ask((struct http_client_request){.method = "POST", .target = "/attach", .upgrade = "tcp"});
    run_until(got.stream.s != NULL && seen.hijacked.s != NULL);
    ck_assert_int_eq(got.status, 101);
    stream_write(seen.hijacked.s, "out", 3);
    stream_write(got.stream.s, "in", 2);
    stream_shutdown_write(got.stream.s);
    run_until(heard_says(&got.stream, "out") && seen.hijacked.n_eofs == 1);
    ck_assert(heard_says(&seen.hijacked, "in"));
    ck_assert_uint_eq(got.n_ends, 0);
    done();
}
END_TEST

START_TEST(bytes_right_behind_a_101_belong_to_the_stream)
{
    given_asker(false);
    got.hijack = true;
    ask((struct http_client_request){.method = "POST", .target = "/attach", .upgrade = "tcp"});
    say("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nbehind");
    run_until(heard_says(&got.stream, "behind"));
    done();
}
END_TEST

START_TEST(interim_answers_are_passed_over)
{
    given_asker(false);
    ask((struct http_client_request){.method = "GET", .target = "/"});
    say("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 102 Processing\r\nX: y\r\n\r\n"
        "HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno");
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.status, 404);
    ck_assert_uint_eq(got.n_heads, 1);
    ck_assert_str_eq(buf_str(&got.body), "no");
    done();
}
END_TEST

START_TEST(a_body_without_length_ends_with_the_connection)
{
    given_asker(false);
    ask((struct http_client_request){.method = "GET", .target = "/"});
    say("HTTP/1.1 200 OK\r\n\r\nall there is");
    run_until(got.body.len == 12);
    ck_assert(got.until_eof);
    ck_assert_uint_eq(got.n_ends, 0);
    stream_shutdown_write(client.s);
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, 0);
    done();
}
END_TEST

START_TEST(a_body_shorter_than_promised_is_an_error)
{
    given_asker(false);
    ask((struct http_client_request){.method = "GET", .target = "/"});
    say("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf");
    stream_shutdown_write(client.s);
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, ERR_EOF);
    done();
}
END_TEST

START_TEST(an_answer_that_is_no_http_is_an_error)
{
    given_asker(false);
    ask((struct http_client_request){.method = "GET", .target = "/"});
    say("SSH-2.0-OpenSSH\r\n");
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, ERR_CORRUPT);
    ck_assert_uint_eq(got.n_heads, 0);
    done();
}
END_TEST

START_TEST(what_comes_behind_the_answer_is_dropped)
{
    given_asker(false);
    ask((struct http_client_request){.method = "GET", .target = "/"});
    say("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nx");
    run_until(got.n_ends == 1);
    say("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\ny");
    run_for(5);
    ck_assert_uint_eq(got.n_ends, 1);
    ck_assert_str_eq(buf_str(&got.body), "x");
    done();
}
END_TEST

START_TEST(closing_tells_a_request_in_hand_once_and_later)
{
    given_asker(true);
    ask((struct http_client_request){.method = "GET", .target = "/wait"});
    run_until(seen.waiting != NULL);
    http_client_close(asker);
    asker = NULL;
    ck_assert_uint_eq(got.n_ends, 0);
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, ERR_CANCELED);
    run_until(seen.n_aborts == 1);
    done();
}
END_TEST

START_TEST(an_unreachable_server_is_told_with_its_reason)
{
    net_start();
    asker = http_client_new(stream_connect_unix(loop, "/nonexistent", NULL, NULL, NULL));
    ask((struct http_client_request){.method = "GET", .target = "/"});
    run_until(got.n_ends == 1);
    ck_assert_int_eq(got.rv, ERR_NOT_FOUND);
    ck_assert_ptr_nonnull(strstr(got.why, "/nonexistent"));
    http_client_close(asker);
    run_for(1);
    net_stop();
}
END_TEST

START_TEST(a_paused_client_holds_the_server_back)
{
    static const uint8_t block[64 * 1024];
    given_asker(true);
    got.pause = true;
    ask((struct http_client_request){.method = "GET", .target = "/stream"});
    run_until(got.n_heads == 1);
    size_t sent = 0;
    for (int turn = 0; turn < 50; turn++) {
        while (http_reply_chunk(seen.waiting, block, sizeof(block)))
            ck_assert_uint_lt(sent += sizeof(block), 8 * 1024 * 1024);
        uv_run(&uv, UV_RUN_NOWAIT);
    }
    ck_assert_uint_eq(got.body.len, 0);
    http_reply_end(seen.waiting);
    http_client_resume(asker);
    run_until(got.n_ends == 1);
    ck_assert_uint_gt(got.body.len, sent);
    done();
}
END_TEST

UNIT_MAIN("common/http_client", a_request_is_answered, the_answer_to_head_has_no_body,
          a_body_may_follow_in_chunks, an_answer_in_pieces_is_told_in_pieces,
          an_upgrade_gives_the_stream, bytes_right_behind_a_101_belong_to_the_stream,
          interim_answers_are_passed_over, a_body_without_length_ends_with_the_connection,
          a_body_shorter_than_promised_is_an_error, an_answer_that_is_no_http_is_an_error,
          what_comes_behind_the_answer_is_dropped, closing_tells_a_request_in_hand_once_and_later,
          an_unreachable_server_is_told_with_its_reason, a_paused_client_holds_the_server_back)
