/* grpc_fuzz.c - a client's frames after the HTTP/2 preface. Whatever they are, every call that a
 * handler keeps ends once, the connection closes, and nothing is left. */
#include <assert.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarm-build/grpc/grpc.h"
#include "common/fs.h"
#include "common/loop.h"
#include "common/net/stream.h"
#include "proto/buildkit.pb-c.h"

#define INPUT_MAX 8192

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static size_t n_kept;

static void on_message(void *arg, const uint8_t *p, size_t n)
{
    (void)grpc_send_packed(arg, p, n);
    if (n == 1)
        grpc_pause(arg);
}

static void on_eof(void *arg)
{
    n_kept--;
    grpc_finish(arg, GRPC_NOT_FOUND, grpc_path(arg), NULL);
}

static void on_end(void *arg, enum grpc_code code, const char *message)
{
    (void)arg;
    assert(code != GRPC_OK && message != NULL);
    n_kept--;
}

static void keep(void *arg, struct grpc_call *call, const void *request)
{
    static const struct grpc_call_ops ops = {on_message, on_eof, NULL, on_end};
    (void)arg, (void)request;
    n_kept++;
    grpc_watch(call, &ops, call);
}

static void echo(void *arg, struct grpc_call *call, const void *request)
{
    (void)arg;
    grpc_reply(call, request);
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    static const char preface[] =
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0"; /* and SETTINGS */
    static const struct grpc_method methods[] = {{"/e", &bk__solve_request__descriptor, echo},
                                                 {NULL, NULL, keep}};
    static const struct stream_ops no_ops = {0};
    int fds[2];
    uv_loop_t uv;
    signal(SIGPIPE, SIG_IGN);
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, fds) < 0 || uv_loop_init(&uv) < 0 ||
        fs_write_all(fds[1], preface, sizeof(preface), NULL) < 0 ||
        fs_write_all(fds[1], p, n < INPUT_MAX ? n : INPUT_MAX, NULL) < 0 ||
        shutdown(fds[1], SHUT_WR) < 0)
        abort();
    struct loop *loop = loop_uv_new(&uv);
    bool is_closed = false;
    grpc_serve(stream_from_fd(loop, fds[0], NULL, &no_ops, NULL), methods, on_closed, &is_closed);
    while (!is_closed)
        uv_run(&uv, UV_RUN_ONCE);
    assert(n_kept == 0);
    close(fds[1]);
    loop_free(loop);
    int rv = uv_loop_close(&uv);
    assert(rv == 0);
    return 0;
}
