/* listener_test.c - tests common/net/listener.c */
#include "common/net/listener.h"

#include <fcntl.h>
#include <grp.h>
#include <netinet/in.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "common/ip.h"
#include "common/mem.h"
#include "common/tls/tls_session.h"
#include "tests/unit/common/net/net_fixture.h"

static struct heard accepted[8], clients[8];
static struct listener *ln;
static char dir[] = "/tmp/listener-test-XXXXXX";
static char path[64];

static size_t n_accepted(void)
{
    size_t n = 0;
    while (n < ARRAY_SIZE(accepted) && (accepted[n].s != NULL || accepted[n].n_closes > 0))
        n++;
    return n;
}

static void given_dir(void)
{
    net_start();
    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/sock", dir);
}

static int listen_unix(const struct listener_options *opt, struct err *e)
{
    return listener_new_unix(&ln, loop, path, opt, heard_accept, accepted, e);
}

static void connect_client(size_t i, const struct stream_options *opt)
{
    clients[i].s = stream_connect_unix(loop, path, opt, &heard_ops, &clients[i]);
}

static void done(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(clients); i++) {
        if (clients[i].s != NULL || clients[i].n_closes > 0)
            heard_done(&clients[i]);
        if (accepted[i].s != NULL || accepted[i].n_closes > 0)
            heard_done(&accepted[i]);
    }
    unlink(path);
    rmdir(dir);
    net_stop();
}

START_TEST(the_socket_file_has_the_rights_asked_for_and_goes_at_the_end)
{
    struct stat st;
    const struct listener_options opt = {
        .unix_mode = 0660, .unix_set_group = true, .unix_group = getegid()};
    given_dir();
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    ck_assert_int_eq(lstat(path, &st), 0);
    ck_assert_uint_eq(st.st_mode & 07777, 0660);
    ck_assert_uint_eq(st.st_gid, getegid());
    connect_client(0, NULL);
    run_until(n_accepted() == 1);
    stream_write(clients[0].s, "hello", 5);
    run_until(heard_says(&accepted[0], "hello"));
    net_close_listener(ln);
    ck_assert_int_eq(lstat(path, &st), -1);
    stream_write(accepted[0].s, "still here", 10); /* streams outlive their listener */
    run_until(heard_says(&clients[0], "still here"));
    done();
}
END_TEST

START_TEST(a_socket_left_by_the_dead_is_replaced)
{
    given_dir();
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", path);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    ck_assert_int_eq(listen(fd, 1), 0);
    close(fd); /* the file stays */
    ck_assert_int_eq(listen_unix(NULL, NULL), 0);
    connect_client(0, NULL);
    run_until(n_accepted() == 1);
    net_close_listener(ln);
    done();
}
END_TEST

START_TEST(a_socket_of_the_living_is_not_replaced)
{
    struct listener *second = NULL;
    struct err e = {0};
    given_dir();
    ck_assert_int_eq(listen_unix(NULL, NULL), 0);
    ck_assert_int_eq(listener_new_unix(&second, loop, path, NULL, heard_accept, accepted, &e),
                     ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(e.msg, "another process is already listening"));
    connect_client(0, NULL);
    run_until(clients[0].n_opens == 1);
    net_close_listener(ln);
    done();
}
END_TEST

START_TEST(a_path_longer_than_an_address_is_listened_on)
{
    struct stat st;
    given_dir();
    CLEANUP(freep) char *deep = xasprintf("%s/%0200d", dir, 0);
    CLEANUP(freep) char *file = xasprintf("%s/sock", deep);
    ck_assert_int_eq(mkdir(deep, 0700), 0);
    ck_assert_int_eq(listener_new_unix(&ln, loop, file, NULL, heard_accept, accepted, NULL), 0);
    ck_assert_int_eq(symlink(file, path), 0);
    connect_client(0, NULL);
    run_until(n_accepted() == 1);
    net_close_listener(ln);
    ck_assert_int_eq(lstat(file, &st), -1);
    rmdir(deep);
    done();
}
END_TEST

START_TEST(a_file_that_is_no_socket_is_left_alone)
{
    struct stat st;
    given_dir();
    fclose(fopen(path, "w"));
    ck_assert_int_eq(listen_unix(NULL, NULL), ERR_EXISTS);
    ck_assert_int_eq(lstat(path, &st), 0);
    done();
}
END_TEST

START_TEST(a_port_taken_is_called_so)
{
    struct listener *second = NULL;
    struct err e = {0};
    given_dir();
    ck_assert_int_eq(
        listener_new_tcp(&ln, loop, "127.0.0.1", 0, NULL, heard_accept, accepted, NULL), 0);
    int rv = listener_new_tcp(&second, loop, "127.0.0.1", listener_port(ln), NULL, heard_accept,
                              accepted, &e);
    ck_assert_int_eq(rv, ERR_EXISTS);
    CLEANUP(freep) char *want = xasprintf("127.0.0.1:%u", listener_port(ln));
    ck_assert_str_eq(listener_address(ln), want);
    net_close_listener(ln);
    done();
}
END_TEST

START_TEST(who_came_to_a_socket_before_it_was_taken_over_is_accepted)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    given_dir();
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    ck_assert_int_eq(listen(fd, 16), 0);
    clients[0].s =
        stream_connect_tcp(loop, "127.0.0.1", ntohs(at.sin_port), NULL, &heard_ops, &clients[0]);
    run_until(clients[0].n_opens == 1);
    ck_assert_int_eq(listener_from_fd(&ln, loop, fd, NULL, heard_accept, accepted, NULL), 0);
    ck_assert_uint_eq(listener_port(ln), ntohs(at.sin_port));
    run_until(n_accepted() == 1);
    stream_write(clients[0].s, "hello", 5);
    run_until(heard_says(&accepted[0], "hello"));
    net_close_listener(ln);
    done();
}
END_TEST

START_TEST(a_descriptor_that_is_no_socket_is_refused)
{
    struct err e = {0};
    given_dir();
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    ck_assert_int_lt(listener_from_fd(&ln, loop, fd, NULL, heard_accept, accepted, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.msg, "listen on"));
    done();
}
END_TEST

START_TEST(streams_beyond_the_limit_wait_in_the_backlog)
{
    const struct listener_options opt = {.max_streams = 2};
    given_dir();
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    for (size_t i = 0; i < 4; i++)
        connect_client(i, NULL);
    run_until(n_accepted() == 2);
    run_for(20);
    ck_assert_uint_eq(n_accepted(), 2);
    ck_assert_uint_eq(listener_streams(ln), 2);
    stream_close(accepted[0].s);
    run_until(n_accepted() == 3);
    stream_close(accepted[1].s);
    run_until(n_accepted() == 4);
    net_close_listener(ln);
    done();
}
END_TEST

START_TEST(handshakes_beyond_the_limit_wait_until_one_is_done)
{
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {.max_handshakes = 1,
                                         .stream = {.tls = sctx, .handshake_timeout_ms = 100}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    connect_client(0, NULL); /* says nothing, and holds the only place */
    run_until(listener_streams(ln) == 1);
    connect_client(1, &co);
    run_for(30);
    ck_assert_uint_eq(listener_streams(ln), 2); /* in the line */
    ck_assert_uint_eq(n_accepted(), 0);
    run_until(clients[0].n_eofs == 1); /* the silent one has timed out */
    /* The clock stands still, or a late pool thread would time this handshake out too. */
    while (n_accepted() != 1 || clients[1].n_opens != 1)
        uv_run(&uv, UV_RUN_NOWAIT);
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

/* Connects from 127.0.0.`from`; the kernel does, whatever the listener thinks of it. */
static int connect_from(unsigned from)
{
    struct sockaddr_in here = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000000 + from)};
    struct sockaddr_in there = {.sin_family = AF_INET,
                                .sin_port = htons(listener_port(ln)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&here, sizeof(here)), 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&there, sizeof(there)), 0);
    return fd;
}

START_TEST(silent_crowds_of_four_addresses_keep_no_other_out)
{
    enum { CROWD = 100 };
    static int silent[4 * CROWD];
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {.max_handshakes = 32,
                                         .max_waiting = 64,
                                         .stream = {.tls = sctx, .handshake_timeout_ms = 60000}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(
        listener_new_tcp(&ln, loop, "127.0.0.1", 0, &opt, heard_accept, accepted, NULL), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(silent); i++) {
        silent[i] = connect_from(2 + i / CROWD);
        uv_run(&uv, UV_RUN_NOWAIT);
    }
    clients[0].s = stream_from_fd(loop, connect_from(9), &co, &heard_ops, &clients[0]);
    run_until(n_accepted() == 1 && clients[0].n_opens == 1);
    for (unsigned i = 0; i < ARRAY_SIZE(silent); i++)
        close(silent[i]);
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

START_TEST(a_full_line_takes_a_newcomer_for_one_of_a_crowd)
{
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {
        .max_handshakes = 1, .max_waiting = 2, .stream = {.tls = sctx}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(
        listener_new_tcp(&ln, loop, "127.0.0.1", 0, &opt, heard_accept, accepted, NULL), 0);
    for (size_t i = 0; i < 3; i++) /* silent */
        clients[i].s = stream_from_fd(loop, connect_from(2), NULL, &heard_ops, &clients[i]);
    run_until(listener_streams(ln) == 3);
    clients[3].s = stream_from_fd(loop, connect_from(9), &co, &heard_ops, &clients[3]);
    run_until(clients[2].n_eofs + clients[2].n_closes > 0);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_uint_eq(clients[i].n_eofs + clients[i].n_closes, 0);
        stream_close(clients[i].s);
    }
    run_until(n_accepted() == 1 && clients[3].n_opens == 1);
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

START_TEST(a_listener_closes_while_peers_shake_hands_and_wait_to)
{
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {.max_handshakes = 2, .stream = {.tls = sctx}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    for (size_t i = 0; i < 4; i++)
        connect_client(i, &co);
    run_until(listener_streams(ln) == 4); /* their first words may be with a worker now */
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

static void cn_of(const struct stream *s, char *out, int n)
{
    X509_NAME_get_text_by_NID(X509_get_subject_name(stream_peer_certificate(s)), NID_commonName,
                              out, n);
}

START_TEST(a_renewed_certificate_is_for_new_streams_only)
{
    given_dir();
    char name[2][64];
    struct cert root = cert_root("ca"), old = cert_of("old", &root), new = cert_of("new", &root);
    struct tls_ctx *octx = ctx_of(true, &old, &root), *nctx = ctx_of(true, &new, &root);
    struct tls_ctx *cctx = ctx_of(false, &old, &root);
    const struct listener_options opt = {.stream = {.tls = octx}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    tls_ctx_unref(octx);
    connect_client(0, &co);
    run_until(n_accepted() == 1);
    listener_set_tls(ln, nctx);
    tls_ctx_unref(nctx);
    connect_client(1, &co);
    run_until(n_accepted() == 2);
    cn_of(clients[0].s, name[0], 64);
    cn_of(clients[1].s, name[1], 64);
    ck_assert_str_eq(name[0], "old");
    ck_assert_str_eq(name[1], "new");
    stream_write(clients[0].s, "alive", 5);
    run_until(heard_says(&accepted[0], "alive"));
    net_close_listener(ln);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&old);
    cert_done(&new);
    done();
}
END_TEST

START_TEST(closing_drops_handshakes_in_progress)
{
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root);
    const struct listener_options opt = {.stream = {.tls = sctx}};
    ck_assert_int_eq(listen_unix(&opt, NULL), 0);
    connect_client(0, NULL);
    run_until(listener_streams(ln) == 1);
    net_close_listener(ln);
    run_until(clients[0].n_eofs == 1);
    tls_ctx_unref(sctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

static void count_and_close(struct listener *from, void *arg, struct stream *s)
{
    (void)from;
    ++*(size_t *)arg;
    stream_close(s);
}

static bool is_from_9(void *arg, struct ip peer)
{
    (void)arg;
    return peer.b[3] == 9;
}

START_TEST(a_crowd_is_accepted_over_several_turns_and_an_urgent_peer_passes_it)
{
    static int silent[LISTENER_TURN_ACCEPTS + 20];
    size_t opened = 0;
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {.max_handshakes = 1,
                                         .is_urgent = is_from_9,
                                         .stream = {.tls = sctx, .handshake_timeout_ms = 60000}};
    const struct stream_options co = {.tls = cctx};
    ck_assert_int_eq(
        listener_new_tcp(&ln, loop, "127.0.0.1", 0, &opt, count_and_close, &opened, NULL), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(silent); i++)
        silent[i] = connect_from(10 + i);
    run_until(listener_streams(ln) > 0);
    ck_assert_uint_le(listener_streams(ln), LISTENER_TURN_ACCEPTS);
    clients[0].s = stream_from_fd(loop, connect_from(9), &co, &heard_ops, &clients[0]);
    run_until(listener_streams(ln) == ARRAY_SIZE(silent) + 1);
    close(silent[0]); /* it has the only place */
    run_until(opened == 1);
    for (unsigned i = 1; i < ARRAY_SIZE(silent); i++)
        close(silent[i]);
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

START_TEST(a_peer_that_gave_up_while_it_waited_gets_no_handshake)
{
    given_dir();
    struct cert root = cert_root("ca"), leaf = cert_of("node-1", &root);
    struct tls_ctx *sctx = ctx_of(true, &leaf, &root), *cctx = ctx_of(false, &leaf, &root);
    const struct listener_options opt = {.max_handshakes = 1,
                                         .stream = {.tls = sctx, .handshake_timeout_ms = 60000}};
    struct tls_session *t = NULL;
    size_t n = 0;
    ck_assert_int_eq(
        listener_new_tcp(&ln, loop, "127.0.0.1", 0, &opt, heard_accept, accepted, NULL), 0);
    int first = connect_from(2), late = connect_from(3);
    ck_assert_int_eq(tls_session_new(&t, cctx, NULL, NULL), 0);
    ck_assert_int_eq(tls_session_handshake(t, NULL), TLS_NEEDS_MORE);
    CLEANUP(freep) uint8_t *hello = tls_session_take_output(t, &n);
    ck_assert(write(late, hello, n) == (ssize_t)n && shutdown(late, SHUT_WR) == 0);
    run_until(listener_streams(ln) == 2);
    close(first);
    run_until(listener_streams(ln) == 0);
    ck_assert_int_le(read(late, hello, n), 0); /* no ServerHello */
    close(late);
    tls_session_free(t);
    net_close_listener(ln);
    tls_ctx_unref(sctx);
    tls_ctx_unref(cctx);
    cert_done(&root);
    cert_done(&leaf);
    done();
}
END_TEST

UNIT_MAIN("common/listener", the_socket_file_has_the_rights_asked_for_and_goes_at_the_end,
          a_socket_left_by_the_dead_is_replaced, a_socket_of_the_living_is_not_replaced,
          a_path_longer_than_an_address_is_listened_on, a_file_that_is_no_socket_is_left_alone,
          a_port_taken_is_called_so, who_came_to_a_socket_before_it_was_taken_over_is_accepted,
          a_descriptor_that_is_no_socket_is_refused, streams_beyond_the_limit_wait_in_the_backlog,
          handshakes_beyond_the_limit_wait_until_one_is_done,
          silent_crowds_of_four_addresses_keep_no_other_out,
          a_full_line_takes_a_newcomer_for_one_of_a_crowd,
          a_listener_closes_while_peers_shake_hands_and_wait_to,
          a_renewed_certificate_is_for_new_streams_only, closing_drops_handshakes_in_progress,
          a_crowd_is_accepted_over_several_turns_and_an_urgent_peer_passes_it,
          a_peer_that_gave_up_while_it_waited_gets_no_handshake)
