/* stream_test.c - tests common/stream*.c over real sockets in one process */
#include "common/net/stream.h"

#include <fcntl.h>
#include <net/if.h>
#include <pty.h>
#include <sched.h>
#include <sys/ioctl.h>

#include "common/ip.h"
#include "tests/unit/common/net/net_fixture.h"

static struct heard a, b;

static void setup_pair(void)
{
    net_start();
    heard_pair(&a, &b, NULL, NULL);
}

static void done_pair(void)
{
    heard_done(&a);
    heard_done(&b);
    net_stop();
}

START_TEST(what_one_writes_the_other_hears_also_before_open)
{
    setup_pair();
    ck_assert(stream_write(a.s, "early ", 6));
    ck_assert_uint_eq(a.n_opens, 0);
    run_until(a.n_opens == 1 && b.n_opens == 1);
    stream_write(a.s, "late", 4);
    run_until(heard_says(&b, "early late"));
    ck_assert_str_eq(stream_peer_address(a.s), "unix");
    done_pair();
}
END_TEST

START_TEST(a_half_close_ends_one_way_only)
{
    setup_pair();
    stream_write(a.s, "all of it", 9);
    stream_shutdown_write(a.s);
    stream_shutdown_write(a.s);
    run_until(b.n_eofs == 1);
    ck_assert(heard_says(&b, "all of it"));
    stream_write(b.s, "answer", 6);
    run_until(heard_says(&a, "answer"));
    ck_assert_uint_eq(a.n_closes + b.n_closes, 0);

    stream_shutdown_write(b.s); /* now both ways have ended: both close by themselves */
    run_until(a.s == NULL && b.s == NULL);
    ck_assert_int_eq(a.rv, ERR_EOF);
    ck_assert_int_eq(b.rv, ERR_EOF);
    done_pair();
}
END_TEST

START_TEST(a_paused_reader_bounds_the_writer)
{
    net_start();
    const struct stream_options opt = {.high_bytes = 256 * 1024};
    heard_pair(&a, &b, &opt, NULL);
    run_until(a.n_opens == 1 && b.n_opens == 1);
    stream_pause_read(b.s);
    static const uint8_t block[16 * 1024];
    size_t sent = 0;
    for (int turn = 0; turn < 50; turn++) {
        while (!stream_is_full(a.s)) {
            sent += sizeof(block);
            stream_write(a.s, block, sizeof(block));
        }
        uv_run(&uv, UV_RUN_NOWAIT);
    }
    ck_assert_uint_eq(b.data.len, 0);
    ck_assert_uint_eq(a.n_drains, 0);
    ck_assert_uint_lt(sent, 2 * 1024 * 1024); /* the mark and the kernel's buffers, no more */

    stream_resume_read(b.s);
    run_until(b.data.len == sent);
    run_until(a.n_drains == 1);
    ck_assert_uint_eq(stream_queued_bytes(a.s), 0);
    done_pair();
}
END_TEST

START_TEST(finishing_sends_what_is_queued_first)
{
    setup_pair();
    run_until(a.n_opens == 1);
    size_t n = 3 * 1024 * 1024;
    stream_write_take(a.s, xcalloc(1, n), n);
    stream_finish(a.s);
    run_until(b.n_eofs == 1);
    ck_assert_uint_eq(b.data.len, n);
    ck_assert_uint_eq(a.n_closes, 0); /* it lingers until b has closed */
    stream_close(b.s);
    run_until(a.s == NULL);
    ck_assert_int_eq(a.rv, ERR_CANCELED);
    done_pair();
}
END_TEST

START_TEST(closing_is_told_later_and_once)
{
    setup_pair();
    stream_close(a.s);
    stream_close(a.s);
    ck_assert_uint_eq(a.n_closes, 0);
    run_until(a.s == NULL);
    ck_assert_int_eq(a.rv, ERR_CANCELED);
    ck_assert_uint_eq(a.n_opens, 0);
    run_until(b.n_eofs == 1);
    done_pair();
}
END_TEST

static void on_data_keep_one(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct heard *h = arg;
    buf_add(&h->data, p, 1);
    stream_set_ops(s, &heard_ops, h);
    stream_pause_read(s);
    stream_unread(s, p + 1, n - 1);
}

START_TEST(bytes_given_back_come_again_before_the_rest)
{
    static const struct stream_ops picky = {
        .on_data = on_data_keep_one, .on_eof = heard_eof, .on_closed = heard_closed};
    setup_pair();
    stream_set_ops(b.s, &picky, &b);
    stream_write(a.s, "abc", 3);
    run_until(b.data.len > 0);
    stream_write(a.s, "def", 3);
    stream_shutdown_write(a.s);
    run_for(20);
    ck_assert(heard_says(&b, "a"));
    stream_resume_read(b.s);
    run_until(b.n_eofs == 1);
    ck_assert(heard_says(&b, "abcdef"));
    done_pair();
}
END_TEST

START_TEST(a_name_is_resolved_and_the_peer_named)
{
    net_start();
    struct listener *ln;
    ck_assert_int_eq(listener_new_tcp(&ln, loop, "127.0.0.1", 0, NULL, heard_accept, &b, NULL), 0);
    a.s = stream_connect_tcp(loop, "localhost", listener_port(ln), NULL, &heard_ops, &a);
    run_until(a.n_opens == 1 && b.s != NULL);
    CLEANUP(freep) char *want = xasprintf("127.0.0.1:%u", listener_port(ln));
    ck_assert_str_eq(stream_peer_address(a.s), want);
    ck_assert_int_eq(strncmp(stream_peer_address(b.s), "127.0.0.1:", 10), 0);
    net_close_listener(ln);
    done_pair();
}
END_TEST

START_TEST(a_refused_connection_says_who_refused)
{
    net_start();
    struct listener *ln;
    ck_assert_int_eq(listener_new_tcp(&ln, loop, "127.0.0.1", 0, NULL, heard_accept, &b, NULL), 0);
    uint16_t port = listener_port(ln);
    net_close_listener(ln);
    a.s = stream_connect_tcp(loop, "127.0.0.1", port, NULL, &heard_ops, &a);
    b.s = stream_connect_unix(loop, "/nonexistent/socket", NULL, &heard_ops, &b);
    ck_assert_uint_eq(b.n_closes, 0);
    run_until(a.s == NULL && b.s == NULL);
    ck_assert_int_eq(a.rv, ERR_UNAVAILABLE);
    CLEANUP(freep) char *want = xasprintf("connect to 127.0.0.1:%u: connection refused", port);
    ck_assert_str_eq(a.why, want);
    ck_assert_int_eq(b.rv, ERR_NOT_FOUND);
    ck_assert_uint_eq(a.n_opens + b.n_opens, 0);
    done_pair();
}
END_TEST

START_TEST(closing_while_a_name_is_resolved_is_safe)
{
    net_start();
    a.s = stream_connect_tcp(loop, "localhost", 1, NULL, &heard_ops, &a);
    stream_close(a.s);
    run_until(a.s == NULL);
    ck_assert_int_eq(a.rv, ERR_CANCELED);
    heard_done(&a);
    net_stop();
}
END_TEST

START_TEST(a_connect_that_nobody_answers_times_out)
{
    net_start();
    struct sockaddr_in sin = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(sin);
    int deaf = socket(AF_INET, SOCK_STREAM, 0), first = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(deaf, (struct sockaddr *)&sin, len), 0);
    ck_assert_int_eq(listen(deaf, 0), 0); /* room for one; further SYNs are dropped */
    ck_assert_int_eq(getsockname(deaf, (struct sockaddr *)&sin, &len), 0);
    ck_assert_int_eq(connect(first, (struct sockaddr *)&sin, len), 0);
    const struct stream_options opt = {.connect_timeout_ms = 100};
    a.s = stream_connect_tcp(loop, "127.0.0.1", ntohs(sin.sin_port), &opt, &heard_ops, &a);
    run_until(a.s == NULL);
    ck_assert_int_eq(a.rv, ERR_TIMEOUT);
    close(first);
    close(deaf);
    heard_done(&a);
    net_stop();
}
END_TEST

START_TEST(the_ends_of_a_pipe_have_one_way_each)
{
    net_start();
    int fds[2];
    ck_assert_int_eq(pipe2(fds, O_CLOEXEC), 0);
    a.s = stream_from_fd(loop, fds[1], NULL, &heard_ops, &a);
    b.s = stream_from_fd(loop, fds[0], NULL, &heard_ops, &b);
    stream_write(a.s, "down", 4);
    stream_shutdown_write(a.s);
    run_until(a.s == NULL && b.s == NULL);
    ck_assert(heard_says(&b, "down"));
    ck_assert_uint_eq(b.n_eofs, 1);
    ck_assert_int_eq(a.rv, ERR_EOF);
    ck_assert_int_eq(b.rv, ERR_EOF);
    done_pair();
}
END_TEST

START_TEST(a_terminal_that_has_hung_up_is_read_to_its_end)
{
    char text[7000]; /* more than one read gives, less than a terminal holds */
    int far, near;
    net_start();
    memset(text, 'x', sizeof(text));
    ck_assert_int_eq(openpty(&far, &near, NULL, NULL, NULL), 0);
    ck_assert_int_eq(write(near, text, sizeof(text)), sizeof(text));
    close(near);
    a.s = stream_from_fd(loop, far, NULL, &heard_ops, &a);
    run_until(a.s == NULL || a.n_eofs == 1);
    ck_assert_uint_eq(a.data.len, sizeof(text));
    heard_done(&a);
    net_stop();
}
END_TEST

START_TEST(a_unix_peer_shows_its_credentials)
{
    struct ucred cred;
    setup_pair();
    ck_assert_int_eq(stream_peer_cred(a.s, &cred, NULL), 0);
    ck_assert_int_eq(cred.pid, getpid());
    ck_assert_uint_eq(cred.uid, geteuid());
    done_pair();
}
END_TEST

START_TEST(a_peer_that_resets_is_an_error_not_an_eof)
{
    net_start();
    struct listener *ln;
    ck_assert_int_eq(listener_new_tcp(&ln, loop, "::1", 0, NULL, heard_accept, &b, NULL), 0);
    a.s = stream_connect_tcp(loop, "::1", listener_port(ln), NULL, &heard_ops, &a);
    run_until(a.n_opens == 1 && b.s != NULL);
    stream_pause_read(b.s);
    stream_write(a.s, "unread", 6);
    run_for(20);
    stream_close(b.s); /* with unread bytes: the kernel sends a reset */
    run_until(a.s == NULL);
    ck_assert_int_eq(a.rv, ERR_EOF);
    ck_assert_uint_eq(a.n_eofs, 0);
    ck_assert_ptr_nonnull(strstr(a.why, "reset"));
    net_close_listener(ln);
    done_pair();
}
END_TEST

static void set_flags(int fd, const char *name, short flags)
{
    struct ifreq q = {.ifr_flags = flags};
    snprintf(q.ifr_name, sizeof(q.ifr_name), "%s", name);
    ck_assert_int_eq(ioctl(fd, SIOCSIFFLAGS, &q), 0);
}

START_TEST(an_address_that_this_host_has_lost_is_noticed)
{
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    struct ifreq q = {.ifr_name = "lo:1"};
    struct ip one;
    ck_assert(ip_parse("10.1.1.1", &one));
    struct sockaddr_storage sa;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)ip_to_sockaddr(one, 0, &sa);
    memcpy(&q.ifr_addr, &sa, sizeof(q.ifr_addr));
    set_flags(fd, "lo", IFF_UP);
    ck_assert_int_eq(ioctl(fd, SIOCSIFADDR, &q), 0);
    net_start();
    struct listener *ln;
    ck_assert_int_eq(listener_new_tcp(&ln, loop, "10.1.1.1", 0, NULL, heard_accept, &b, NULL), 0);
    a.s = stream_connect_tcp(loop, "10.1.1.1", listener_port(ln), NULL, &heard_ops, &a);
    run_until(a.n_opens == 1 && b.s != NULL);
    ck_assert(stream_has_address(a.s));
    set_flags(fd, "lo:1", 0); /* takes this one address away */
    close(fd);
    ck_assert(!stream_has_address(a.s));
    net_close_listener(ln);
    done_pair();
}
END_TEST

UNIT_MAIN("common/stream", what_one_writes_the_other_hears_also_before_open,
          a_half_close_ends_one_way_only, a_paused_reader_bounds_the_writer,
          finishing_sends_what_is_queued_first, closing_is_told_later_and_once,
          bytes_given_back_come_again_before_the_rest, a_name_is_resolved_and_the_peer_named,
          a_refused_connection_says_who_refused, closing_while_a_name_is_resolved_is_safe,
          a_connect_that_nobody_answers_times_out, the_ends_of_a_pipe_have_one_way_each,
          a_terminal_that_has_hung_up_is_read_to_its_end, a_unix_peer_shows_its_credentials,
          a_peer_that_resets_is_an_error_not_an_eof, an_address_that_this_host_has_lost_is_noticed)
