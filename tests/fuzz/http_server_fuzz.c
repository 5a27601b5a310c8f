/* http_server_fuzz.c - a connection of the HTTP server from its first byte to its end: requests one
 * behind the other, bodies gathered, streamed and refused, answers whole, in chunks and broken off,
 * connections taken over. However the client's bytes are cut, it must hear the same, every request
 * ends once, and nothing is left. The path's first letter says what its handler does. */
#include <assert.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "common/http/http_server.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream.h"

#define INPUT_MAX 4096
#define BODY_MAX  1000
#define TURNS_MAX 20000

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static size_t n_open, n_taken_over; /* requests a handler holds; streams it has taken over */

static void answer(struct http_request *r, size_t body)
{
    CLEANUP(freep)
    char *text = xasprintf("%s %s %zu %d\n", r->method, r->path, body, r->has_body);
    n_open--;
    http_reply(r, 200, "text/plain", text, strlen(text));
}

static void on_body_data(struct http_request *r, void *arg, const uint8_t *p, size_t n)
{
    (void)p;
    r->arg =
        (void *)((uintptr_t)arg + (uintptr_t)r->arg + n); /* arg is NULL: a count in a pointer */
}

static void on_body_end(struct http_request *r, void *arg)
{
    (void)arg;
    answer(r, (size_t)(uintptr_t)r->arg);
}

static void on_abort(struct http_request *r, void *arg)
{
    (void)arg;
    n_open--;
    http_drop(r);
}

static void on_taken_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    (void)arg;
    stream_write(s, p, n);
}

static void on_taken_eof(struct stream *s, void *arg)
{
    (void)arg;
    stream_shutdown_write(s);
}

static void on_taken_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s, (void)arg, (void)rv, (void)e;
    n_taken_over--;
}

static const struct http_body_ops body_ops = {.on_data = on_body_data, .on_end = on_body_end};
static const struct http_watch watch = {.on_abort = on_abort};
static const struct stream_ops taken_ops = {
    .on_data = on_taken_data, .on_eof = on_taken_eof, .on_closed = on_taken_closed};

static void on_head(struct http_request *r, void *arg)
{
    (void)arg;
    switch (r->path[1]) {
    case 's': /* streamed */
        n_open++;
        http_watch(r, &watch, NULL);
        http_body_stream(r, &body_ops, NULL);
        break;
    case 'r': /* refused before its body */
        http_reply_error(r, 403, "not you");
        break;
    case 'l':
        http_body_limit(r, 10);
        break;
    default:
        break;
    }
}

static void on_request(struct http_request *r, void *arg)
{
    (void)arg;
    n_open++;
    switch (r->path[1]) {
    case 'c': /* in chunks */
        n_open--;
        http_reply_begin(r, 200, "text/plain");
        http_reply_chunk(r, r->path, strlen(r->path));
        http_reply_chunk(r, r->body.data, r->body.len);
        http_reply_end(r);
        break;
    case 'b': /* broken off */
        n_open--;
        http_reply_begin(r, 200, "text/plain");
        http_drop(r);
        break;
    case 'h': /* taken over */
        n_open--;
        n_taken_over++;
        if (http_hijack(r, http_wants_upgrade(r) ? 101 : 200, "text/plain", &taken_ops, NULL) ==
            NULL)
            n_taken_over--;
        break;
    default:
        answer(r, r->body.len);
    }
}

static void on_server_closed(void *arg)
{
    *(bool *)arg = true;
}

static void read_what_comes(int fd, struct buf *heard)
{
    char piece[4096];
    ssize_t n;
    while ((n = recv(fd, piece, sizeof(piece), MSG_DONTWAIT)) > 0)
        buf_add(heard, piece, (size_t)n);
}

/* What may differ: the time of day, and that a client is told to go on with a body which had come
 * with its head. */
static void leave_out(struct buf *heard)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    const size_t len = sizeof(go_on) - 1;
    if (heard->data == NULL)
        return;
    uint8_t *at = heard->data, *end = at + heard->len;
    while ((at = memmem(at, (size_t)(end - at), "Date: ", 6)) != NULL)
        for (at += 6; at < end && *at != '\r'; at++)
            *at = '-';
    at = heard->data;
    while ((at = memmem(at, (size_t)(end - at), go_on, len)) != NULL) {
        memmove(at, at + len, (size_t)(end - at) - len);
        end -= len;
    }
    heard->len = (size_t)(end - heard->data);
}

static void converse(const uint8_t *p, size_t n, size_t piece, struct buf *heard)
{
    static const struct http_server_ops ops = {.on_head = on_head, .on_request = on_request};
    static const struct http_server_options options = {.max_body_bytes = BODY_MAX};
    uv_loop_t uv;
    int fd[2], turns = 0;
    bool closed = false;
    assert(uv_loop_init(&uv) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, fd) == 0);
    struct loop *loop = loop_uv_new(&uv);
    struct http_server *server = http_server_new(loop, &options, &ops, NULL);
    http_server_add(server, stream_from_fd(loop, fd[0], NULL, NULL, NULL));
    for (size_t at = 0; at < n; at += piece) {
        if (send(fd[1], p + at, n - at < piece ? n - at : piece, MSG_NOSIGNAL) < 0)
            break; /* it has heard enough */
        for (int i = 0; i < 3; i++)
            uv_run(&uv, UV_RUN_NOWAIT);
        read_what_comes(fd[1], heard);
    }
    shutdown(fd[1], SHUT_WR);
    while (http_server_connections(server) + n_taken_over > 0) {
        assert(++turns < TURNS_MAX);
        uv_run(&uv, UV_RUN_NOWAIT);
        read_what_comes(fd[1], heard);
    }
    http_server_close(server, on_server_closed, &closed);
    while (!closed)
        uv_run(&uv, UV_RUN_ONCE);
    read_what_comes(fd[1], heard);
    assert(n_open == 0);
    close(fd[1]);
    uv_run(&uv, UV_RUN_NOWAIT);
    loop_free(loop);
    assert(uv_loop_close(&uv) == 0);
    leave_out(heard);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct buf whole = {0}, cut = {0};
    if (n == 0 || n > INPUT_MAX)
        return 0;
    signal(SIGPIPE, SIG_IGN);
    converse(p, n, n, &whole);
    converse(p, n, n / 17 + 1, &cut);
    assert(whole.len == cut.len && (cut.len == 0 || memcmp(whole.data, cut.data, cut.len) == 0));
    buf_done(&whole);
    buf_done(&cut);
    return 0;
}
