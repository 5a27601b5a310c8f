/* http_fixture.h - an HTTP server whose handler does what the path says, and a client that speaks
 * raw bytes to it: a `struct heard` at the other end of a socketpair. */
#ifndef TESTS_UNIT_COMMON_HTTP_FIXTURE_H
#define TESTS_UNIT_COMMON_HTTP_FIXTURE_H

#include "common/http/http_server.h"
#include "tests/unit/common/net/net_fixture.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: docker\r\n\r\n"

static struct http_server *server;
static struct heard client;
static struct http_fields base_headers;

/* What the handler has seen. */
static struct {
    struct http_request *waiting; /* of /wait, /stream, until the test ends it */
    size_t n_heads, n_requests, n_aborts, n_drains, body_bytes, n_body_ends;
    bool pause_body, postpones;
    struct heard hijacked;
} seen;

static inline void on_test_abort(struct http_request *r, void *arg)
{
    (void)arg;
    seen.n_aborts++;
    seen.waiting = NULL;
    http_drop(r);
}

static inline void on_test_drain(struct http_request *r, void *arg)
{
    (void)r, (void)arg;
    seen.n_drains++;
}

static const struct http_watch test_watch = {.on_drain = on_test_drain, .on_abort = on_test_abort};

static inline void on_test_body(struct http_request *r, void *arg, const uint8_t *p, size_t n)
{
    (void)arg, (void)p;
    seen.body_bytes += n;
    if (seen.pause_body)
        http_body_pause(r);
}

static inline void on_test_body_end(struct http_request *r, void *arg)
{
    (void)arg;
    seen.n_body_ends++;
    seen.waiting = NULL;
    CLEANUP(freep) char *text = xasprintf("got %zu", seen.body_bytes);
    http_reply(r, 200, "text/plain", text, strlen(text));
}

static const struct http_body_ops test_body_ops = {.on_data = on_test_body,
                                                   .on_end = on_test_body_end};

static inline void on_test_head(struct http_request *r, void *arg)
{
    (void)arg;
    seen.n_heads++;
    if (seen.postpones)
        http_postpone(r);
    else if (strcmp(r->path, "/small") == 0)
        http_body_limit(r, 10);
    else if (strcmp(r->path, "/forbidden") == 0)
        http_reply_error(r, 403, "not you");
    else if (strcmp(r->path, "/load") == 0) {
        seen.waiting = r;
        http_watch(r, &test_watch, NULL);
        http_body_stream(r, &test_body_ops, NULL);
    }
}

static inline void on_test_request(struct http_request *r, void *arg)
{
    (void)arg;
    seen.n_requests++;
    if (strcmp(r->path, "/wait") == 0) {
        seen.waiting = r;
        http_watch(r, &test_watch, NULL);
    } else if (strcmp(r->path, "/stream") == 0) {
        seen.waiting = r;
        http_watch(r, &test_watch, NULL);
        http_reply_begin(r, 200, "application/json");
    } else if (strcmp(r->path, "/attach") == 0) {
        seen.hijacked.s =
            http_hijack(r, http_wants_upgrade(r) ? 101 : 200, "application/vnd.docker.raw-stream",
                        &heard_ops, &seen.hijacked);
    } else if (strcmp(r->path, "/headers") == 0) {
        struct buf b = {0};
        http_fields_write(&r->headers, &b);
        http_reply(r, 200, "text/plain", b.data, b.len);
        buf_done(&b);
    } else if (strcmp(r->path, "/missing") == 0) {
        http_reply_error(r, 404, "no such \"thing\"");
    } else if (strcmp(r->path, "/empty") == 0) {
        http_reply(r, 204, NULL, NULL, 0);
    } else {
        CLEANUP(freep)
        char *text =
            xasprintf("%s %s a=%s [%s]", r->method, r->path,
                      http_param_get(&r->query, "a") != NULL ? http_param_get(&r->query, "a") : "-",
                      buf_str(&r->body));
        http_reply(r, 200, "text/plain", text, strlen(text));
    }
}

static const struct http_server_ops test_server_ops = {.on_head = on_test_head,
                                                       .on_request = on_test_request};

/* Connects one more raw client to the server. */
static inline void given_client(struct heard *c)
{
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    *c = (struct heard){0};
    c->s = stream_from_fd(loop, fds[0], NULL, &heard_ops, c);
    http_server_add(server, stream_from_fd(loop, fds[1], NULL, NULL, NULL));
}

static inline void given_server(const struct http_server_options *opt)
{
    net_start();
    server = http_server_new(loop, opt, &test_server_ops, NULL);
    given_client(&client);
}

static inline void say(const char *text)
{
    stream_write(client.s, text, strlen(text));
}

static inline bool answer_has(struct heard *c, const char *text)
{
    return strstr(buf_str(&c->data), text) != NULL;
}

/* Everything after the head of the first answer. */
static inline const char *answer_body(void)
{
    const char *end = strstr(buf_str(&client.data), "\r\n\r\n");
    return end != NULL ? end + 4 : "";
}

static inline void server_done(void)
{
    bool closed = false;
    if (client.s != NULL || client.n_closes > 0)
        heard_done(&client);
    if (seen.hijacked.s != NULL || seen.hijacked.n_closes > 0)
        heard_done(&seen.hijacked);
    http_server_close(server, net_note_true, &closed);
    run_until(closed);
    http_fields_done(&base_headers);
    net_stop();
}

#endif
