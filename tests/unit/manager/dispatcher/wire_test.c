/* wire_test.c - tests manager/dispatcher/wire.c on a real socket. */
#include "manager/dispatcher/wire.h"

#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "common/loop.h"
#include "common/net/rpc.h"
#include "common/net/stream.h"
#include "tests/lib/unit.h"

static void on_closed(struct rpc *c, void *arg, int rv, const struct err *e)
{
    (void)c, (void)arg, (void)rv, (void)e;
}

START_TEST(bytes_count_before_they_are_read_and_before_they_are_a_message)
{
    static const struct stream_ops none;
    static const struct rpc_ops ops = {.on_closed = on_closed};
    uv_loop_t uv;
    int fds[2];
    uv_loop_init(&uv);
    struct loop *loop = loop_uv_new(&uv);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    struct rpc *conn = rpc_new(stream_from_fd(loop, fds[0], NULL, &none, NULL), NULL, &ops, NULL);
    ck_assert_uint_eq(wire_rpc.heard_ms(conn), 0);

    ck_assert_int_eq(write(fds[1], "", 1), 1);
    ck_assert_uint_eq(wire_rpc.heard_ms(conn), UINT64_MAX);
    while (rpc_heard_ms(conn) == 0)
        uv_run(&uv, UV_RUN_NOWAIT);
    ck_assert_uint_eq(wire_rpc.heard_ms(conn), rpc_heard_ms(conn));

    close(fds[1]);
    rpc_close(conn, false);
    uv_run(&uv, UV_RUN_DEFAULT);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
}
END_TEST

UNIT_MAIN("manager/dispatcher/wire", bytes_count_before_they_are_read_and_before_they_are_a_message)
