/* grpc_test.c - a client and a server on the two ends of a socket pair. */
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarm-build/grpc/grpc.h"
#include "common/buf.h"
#include "common/http/http_message.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream.h"
#include "proto/buildkit.pb-c.h"
#include "tests/lib/unit.h"

#define FLOOD_BYTES         (32u << 20)
#define FLOOD_MESSAGE_BYTES (64u << 10)

/* One side of a call. */
struct side {
    struct grpc_call *call;
    struct buf last;
    size_t bytes;
    bool has_ended;
    enum grpc_code code;
    char message[128];
};

static uv_loop_t uv;
static struct loop *loop;
static struct grpc_conn *server, *client;
static struct side held; /* the server's side of /Hold and /Flood */

static void on_message(void *arg, const uint8_t *p, size_t n)
{
    struct side *s = arg;
    s->last.len = 0;
    buf_add(&s->last, p, n);
    s->bytes += n;
}

static void on_end(void *arg, enum grpc_code code, const char *message)
{
    struct side *s = arg;
    ck_assert(!s->has_ended);
    s->has_ended = true;
    s->code = code;
    snprintf(s->message, sizeof(s->message), "%s", message);
}

static const struct grpc_call_ops side_ops = {.on_message = on_message, .on_end = on_end};

static void echo(void *arg, struct grpc_call *call, const void *request)
{
    (void)arg;
    const char *complaint = grpc_metadata(call, "complain");
    if (complaint != NULL)
        grpc_finish(call, GRPC_NOT_FOUND, "100% gone:\n\xc3\xa4", NULL);
    else
        grpc_reply(call, request);
}

static void hold(void *arg, struct grpc_call *call, const void *request)
{
    (void)arg, (void)request;
    held.call = call;
    grpc_watch(call, &side_ops, &held);
}

static void pour(void *arg)
{
    static const uint8_t zeros[FLOOD_MESSAGE_BYTES];
    (void)arg;
    while (held.bytes < FLOOD_BYTES) {
        held.bytes += sizeof(zeros);
        if (!grpc_send_packed(held.call, zeros, sizeof(zeros)))
            return;
    }
    grpc_finish(held.call, GRPC_OK, NULL, NULL);
}

static void flood(void *arg, struct grpc_call *call, const void *request)
{
    static const struct grpc_call_ops ops = {.on_drain = pour, .on_end = on_end};
    (void)request;
    held.call = call;
    grpc_watch(call, &ops, &held);
    pour(arg);
}

static void unknown(void *arg, struct grpc_call *call, const void *request)
{
    (void)arg, (void)request;
    grpc_finish(call, GRPC_UNIMPLEMENTED, grpc_path(call), NULL);
}

static const struct grpc_method methods[] = {{"/Echo", &bk__chunk__descriptor, echo},
                                             {"/Hold", NULL, hold},
                                             {"/Flood", NULL, flood},
                                             {NULL, NULL, unknown}};

static void on_closed(void *arg)
{
    *(struct grpc_conn **)arg = NULL;
}

/* Returns the other end. */
static int start_server(void)
{
    static const struct stream_ops no_ops = {0};
    int fds[2];
    signal(SIGPIPE, SIG_IGN);
    ck_assert_int_eq(uv_loop_init(&uv), 0);
    loop = loop_uv_new(&uv);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    server =
        grpc_serve(stream_from_fd(loop, fds[0], NULL, &no_ops, NULL), methods, on_closed, &server);
    return fds[1];
}

static void start(void)
{
    static const struct stream_ops no_ops = {0};
    int fd = start_server();
    client = grpc_connect(stream_from_fd(loop, fd, NULL, &no_ops, NULL), on_closed, &client);
}

static void stop(void)
{
    if (client != NULL)
        grpc_close(client);
    while (client != NULL || server != NULL)
        uv_run(&uv, UV_RUN_ONCE);
    buf_done(&held.last);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
}

static void until_ended(const struct side *s)
{
    while (!s->has_ended)
        uv_run(&uv, UV_RUN_ONCE);
}

/* A whole call with a Chunk of `n` bytes. */
static struct side call_with(const char *path, const struct http_fields *metadata, size_t n)
{
    struct side s = {0};
    CLEANUP(freep) uint8_t *bytes = memset(xmalloc(n + 1), 'x', n);
    Bk__Chunk chunk = BK__CHUNK__INIT;
    chunk.data = (ProtobufCBinaryData){n, bytes};
    s.call = grpc_start(client, path, metadata, &side_ops, &s);
    grpc_send(s.call, &chunk.base);
    grpc_send_eof(s.call);
    until_ended(&s);
    if (s.code == GRPC_OK) {
        Bk__Chunk *reply = bk__chunk__unpack(NULL, s.last.len, s.last.data);
        ck_assert(reply != NULL && reply->data.len == n);
        ck_assert(n == 0 || memcmp(reply->data.data, bytes, n) == 0);
        bk__chunk__free_unpacked(reply, NULL);
    }
    buf_done(&s.last);
    return s;
}

START_TEST(messages_arrive_whole_also_if_empty_or_larger_than_the_window)
{
    start();
    ck_assert_int_eq(call_with("/Echo", NULL, 0).code, GRPC_OK);
    ck_assert_int_eq(call_with("/Echo", NULL, 5).code, GRPC_OK);
    ck_assert_int_eq(call_with("/Echo", NULL, (size_t)3 * GRPC_WINDOW_BYTES).code, GRPC_OK);
    stop();
}
END_TEST

START_TEST(metadata_reaches_the_server_and_its_status_the_client)
{
    start();
    CLEANUP(http_fields_done) struct http_fields metadata = {0};
    http_fields_add(&metadata, "complain", "yes");
    struct side s = call_with("/Echo", &metadata, 1);
    ck_assert_int_eq(s.code, GRPC_NOT_FOUND);
    ck_assert_str_eq(s.message, "100% gone:\n\xc3\xa4");
    s = call_with("/Other", NULL, 1);
    ck_assert_int_eq(s.code, GRPC_UNIMPLEMENTED);
    ck_assert_str_eq(s.message, "/Other");
    stop();
}
END_TEST

START_TEST(a_call_beyond_a_limit_is_refused_and_the_connection_goes_on)
{
    start();
    ck_assert_int_eq(call_with("/Echo", NULL, GRPC_MESSAGE_BYTES_MAX).code,
                     GRPC_RESOURCE_EXHAUSTED);
    CLEANUP(http_fields_done) struct http_fields metadata = {0};
    while (metadata.n < GRPC_METADATA_BYTES_MAX / 32)
        http_fields_add(&metadata, "padding", "x");
    ck_assert_int_eq(call_with("/Echo", &metadata, 1).code, GRPC_RESOURCE_EXHAUSTED);
    ck_assert_int_eq(call_with("/Echo", NULL, 1).code, GRPC_OK);
    stop();
}
END_TEST

START_TEST(a_request_that_is_missing_or_unreadable_is_refused)
{
    start();
    for (size_t n = 0; n < 2; n++) {
        struct side s = {0};
        s.call = grpc_start(client, "/Echo", NULL, &side_ops, &s);
        if (n > 0)
            grpc_send_packed(s.call, (const uint8_t *)"\xff", n);
        grpc_send_eof(s.call);
        until_ended(&s);
        ck_assert_int_eq(s.code, GRPC_INVALID_ARGUMENT);
    }
    stop();
}
END_TEST

START_TEST(a_paused_call_holds_its_sender_back_and_no_other_call)
{
    start();
    struct side s = {0};
    s.call = grpc_start(client, "/Flood", NULL, &side_ops, &s);
    grpc_pause(s.call);
    for (int i = 0; i < 200; i++)
        ck_assert_int_eq(call_with("/Echo", NULL, 1000).code, GRPC_OK);
    ck_assert_uint_eq(s.bytes, 0);
    ck_assert_uint_ge(held.bytes, GRPC_WINDOW_BYTES);
    ck_assert_uint_le(held.bytes, (size_t)2 * GRPC_WINDOW_BYTES);

    grpc_resume(s.call);
    until_ended(&s);
    ck_assert_int_eq(s.code, GRPC_OK);
    ck_assert_uint_eq(s.bytes, FLOOD_BYTES);
    buf_done(&s.last);
    stop();
}
END_TEST

START_TEST(a_cancel_reaches_the_server_and_calls_nobody_back)
{
    start();
    struct side unsent = {0}, s = {0};
    grpc_cancel(grpc_start(client, "/Hold", NULL, &side_ops, &unsent));
    s.call = grpc_start(client, "/Hold", NULL, &side_ops, &s);
    while (held.call == NULL)
        uv_run(&uv, UV_RUN_ONCE);
    grpc_cancel(s.call);
    until_ended(&held);
    ck_assert_int_eq(held.code, GRPC_CANCELED);
    stop();
    ck_assert(!s.has_ended && !unsent.has_ended);
}
END_TEST

START_TEST(a_lost_connection_ends_the_calls_on_both_sides)
{
    start();
    struct side s = {0}, late = {0};
    s.call = grpc_start(client, "/Hold", NULL, &side_ops, &s);
    while (held.call == NULL)
        uv_run(&uv, UV_RUN_ONCE);
    grpc_close(client);
    grpc_start(client, "/Hold", NULL, &side_ops, &late);
    stop();
    ck_assert_int_eq(s.code, GRPC_UNAVAILABLE);
    ck_assert_int_eq(late.code, GRPC_UNAVAILABLE);
    ck_assert_int_eq(held.code, GRPC_UNAVAILABLE);
}
END_TEST

START_TEST(a_peer_that_does_not_speak_http2_is_dropped)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: somewhere\r\n\r\n";
    CLEANUP(closep) int fd = start_server();
    ck_assert_int_eq(write(fd, request, sizeof(request)), sizeof(request));
    stop();
    ck_assert_ptr_null(held.call);
}
END_TEST

UNIT_MAIN("agent/swarm-build/grpc", messages_arrive_whole_also_if_empty_or_larger_than_the_window,
          metadata_reaches_the_server_and_its_status_the_client,
          a_call_beyond_a_limit_is_refused_and_the_connection_goes_on,
          a_request_that_is_missing_or_unreadable_is_refused,
          a_paused_call_holds_its_sender_back_and_no_other_call,
          a_cancel_reaches_the_server_and_calls_nobody_back,
          a_lost_connection_ends_the_calls_on_both_sides,
          a_peer_that_does_not_speak_http2_is_dropped)
