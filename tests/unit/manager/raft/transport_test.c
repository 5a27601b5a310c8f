/* transport_test.c - tests manager/raft/transport.c where libraft takes no part: who is let in, for
 * how long, and what of it libraft gets to read. (raft_node_test.c runs libraft over it.) */
#include "manager/raft/transport.h"

#include <netinet/in.h>
#include <poll.h>
#include <raft.h>
#include <raft/uv.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/crypto/x509.h"
#include "proto/node.pb-c.h"
#include "tests/unit/common/net/net_fixture.h"

#define SELF 1

static const struct id cluster_id = {.b = {7}};
static struct transport *transport;
static struct raft_uv_transport *r;
static struct listener *listener;
static struct cert root, own;
static struct tls_ctx *server_tls, *client_tls;
static uint64_t removed; /* raft id; 0: nobody */
static uint32_t needed_level;

/* ---- libraft's side: reads, and writes down what it got ---- */

static uv_stream_t *accepted;
static uint64_t accepted_id;
static size_t n_accepted, n_read;
static bool read_ended;

static void on_alloc(uv_handle_t *h, size_t n, uv_buf_t *buf)
{
    static char room[65536];
    (void)h, (void)n;
    *buf = uv_buf_init(room, sizeof(room));
}

static void on_freed(uv_handle_t *h)
{
    raft_free(h);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    (void)buf;
    if (n > 0) {
        n_read += (size_t)n;
    } else if (n < 0) {
        read_ended = true;
        accepted = NULL;
        uv_close((uv_handle_t *)s, on_freed);
    }
}

static void on_raft_accept(struct raft_uv_transport *t, raft_id id, const char *address,
                           struct uv_stream_s *stream)
{
    (void)t, (void)address;
    n_accepted++;
    n_read = 0;
    read_ended = false;
    accepted = stream;
    accepted_id = id;
    uv_read_start(stream, on_alloc, on_read);
}

/* ---- The manager's side ---- */

static uint16_t peer_port; /* of all other servers; 0: unknown */

static bool resolve(void *arg, uint64_t raft_id, char *host, uint16_t *port)
{
    (void)arg;
    memcpy(host, "127.0.0.1", sizeof("127.0.0.1"));
    *port = raft_id == SELF ? listener_port(listener) : peer_port;
    return *port != 0;
}

static struct tls_ctx *own_tls(void *arg)
{
    (void)arg;
    return client_tls;
}

/* Servers may speak, others not; the node is called by its number. */
static int identify(void *arg, X509 *certificate, struct id *ret_node, struct err *e)
{
    struct x509_facts f;
    (void)arg;
    if (certificate == NULL || x509_facts(certificate, &f, e) < 0)
        return err_set(e, ERR_UNAUTHENTICATED, "no certificate");
    if (strncmp(f.common_name, "server", 6) != 0)
        return err_set(e, ERR_DENIED, "%s may not speak raft", f.common_name);
    *ret_node = (struct id){.b = {(uint8_t)strtoul(f.common_name + 6, NULL, 10)}};
    return 0;
}

static int check_peer(void *arg, uint64_t raft_id, X509 *certificate, struct err *e)
{
    struct x509_facts f;
    char expected[32];
    (void)arg;
    snprintf(expected, sizeof(expected), "server%d", (int)raft_id);
    if (certificate == NULL || x509_facts(certificate, &f, e) < 0)
        return err_set(e, ERR_UNAUTHENTICATED, "no certificate");
    if (strcmp(f.common_name, expected) != 0)
        return err_set(e, ERR_DENIED, "%s is not %s", f.common_name, expected);
    return raft_id == removed ? err_set(e, ERR_DENIED, "%s was removed", expected) : 0;
}

static int check_level(void *arg, uint64_t raft_id, uint32_t level, struct err *e)
{
    (void)arg, (void)raft_id;
    return level >= needed_level ? 0 : err_set(e, ERR_PRECONDITION, "upgrade it");
}

/* Whoever has not key 2 is given it. */
static void keys_give(void *arg, uint64_t raft_id, const RaftHello *asked, RaftHello *answer)
{
    (void)arg, (void)raft_id;
    if (asked->n_data_key_ids != 1 || asked->data_key_ids[0] == 2)
        return;
    answer->data_keys = xcalloc(1, sizeof(DataKey *));
    answer->data_keys[0] = xmalloc(sizeof(DataKey));
    data_key__init(answer->data_keys[0]);
    answer->data_keys[0]->id = 2;
    answer->n_data_keys = 1;
}

static void keys_ask(void *arg, RaftHello *hello)
{
    (void)arg;
    hello->data_key_ids = xmemdup(&(uint32_t){1}, sizeof(uint32_t));
    hello->n_data_key_ids = 1;
}

static uint32_t taken_key; /* 0: none */

static void keys_take(void *arg, uint64_t raft_id, const RaftHello *answer)
{
    (void)arg, (void)raft_id;
    taken_key = answer->n_data_keys == 1 ? answer->data_keys[0]->id : 0;
}

static uint64_t gone_id; /* 0: nobody */

static void gone(void *arg, uint64_t raft_id)
{
    (void)arg;
    gone_id = raft_id;
}

static const struct transport_ops ops = {.resolve = resolve,
                                         .gone = gone,
                                         .tls = own_tls,
                                         .identify = identify,
                                         .check_peer = check_peer,
                                         .check_level = check_level,
                                         .keys_ask = keys_ask,
                                         .keys_give = keys_give,
                                         .keys_take = keys_take};

static size_t n_handshakes; /* that the manager has completed */

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln, (void)arg;
    n_handshakes++;
    transport_accept(transport, s);
}

static void setup(void)
{
    net_start();
    removed = gone_id = 0;
    peer_port = 0;
    needed_level = 0;
    n_accepted = 0;
    root = cert_root("ca");
    own = cert_of("server1", &root);
    server_tls = ctx_of(true, &own, &root);
    transport = transport_new(loop, cluster_id, 1, &ops, NULL);
    r = transport_for_raft(transport);
    ck_assert_int_eq(r->init(r, SELF, "node:1"), 0);
    ck_assert_int_eq(r->listen(r, on_raft_accept), 0);
    struct listener_options opt = {.stream = {.tls = server_tls}, .max_handshakes = 128};
    ck_assert_int_eq(listener_new_tcp(&listener, loop, "127.0.0.1", 0, &opt, on_accept, NULL, NULL),
                     0);
}

static bool raft_closed;

static void on_raft_closed(struct raft_uv_transport *t)
{
    (void)t;
    raft_closed = true;
}

static void teardown(void)
{
    net_close_listener(listener);
    raft_closed = false;
    r->close(r, on_raft_closed);
    run_until(raft_closed);
    run_until(accepted == NULL);
    transport_free(transport);
    tls_ctx_unref(server_tls);
    cert_done(&own);
    cert_done(&root);
    net_stop();
}

/* ---- The peer ---- */

static struct cert paper_of(int id)
{
    char name[32];
    snprintf(name, sizeof(name), "server%d", id);
    return cert_of(name, &root);
}

/* Waits for both ends: the manager's ends its handshake later, on a pool thread. */
static void dial(struct heard *h, const struct cert *c)
{
    size_t before = n_handshakes;
    struct tls_ctx *tls = ctx_of(false, c, &root);
    const struct stream_options opt = {.tls = tls};
    *h = (struct heard){0};
    h->s = stream_connect_tcp(loop, "127.0.0.1", listener_port(listener), &opt, &heard_ops, h);
    run_until((h->n_opens == 1 && n_handshakes > before) || h->s == NULL);
    tls_ctx_unref(tls);
}

static void say_hello(struct heard *h, uint64_t from, uint64_t to, uint64_t epoch)
{
    RaftHello hello = RAFT_HELLO__INIT;
    uint8_t buf[128] = {0};
    hello.protocol = 1;
    hello.cluster_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)cluster_id.b};
    hello.epoch = epoch;
    hello.from_raft_id = from;
    hello.to_raft_id = to;
    hello.n_data_key_ids = 1;
    hello.data_key_ids = &(uint32_t){1};
    size_t n = raft_hello__pack(&hello, buf + 4);
    buf[3] = (uint8_t)n;
    stream_write(h->s, buf, 4 + n);
}

/* What the answer says: "" is welcome, NULL is none yet. The caller's to free. */
static char *answer(const struct heard *h)
{
    if (h->data.len < 4 || h->data.len < 4 + (size_t)h->data.data[3])
        return NULL;
    RaftHello *hello = raft_hello__unpack(NULL, h->data.data[3], h->data.data + 4);
    char *refusal = hello != NULL ? xstrdup(hello->refusal) : NULL;
    if (hello != NULL)
        raft_hello__free_unpacked(hello, NULL);
    return refusal;
}

static bool is_welcome(const struct heard *h)
{
    CLEANUP(freep) char *said = answer(h);
    return said != NULL && said[0] == '\0';
}

static bool has_ended(const struct heard *h)
{
    return h->n_eofs + h->n_closes > 0;
}

static void come_in(struct heard *h, const struct cert *c, uint64_t id)
{
    size_t before = n_accepted;
    dial(h, c);
    say_hello(h, id, SELF, 1);
    run_until(n_accepted == before + 1 && is_welcome(h));
    ck_assert_uint_eq(accepted_id, id);
}

static void then_refused(const struct cert *c, uint64_t from, uint64_t to, uint64_t epoch,
                         const char *words)
{
    struct heard h;
    dial(&h, c);
    say_hello(&h, from, to, epoch);
    run_until(has_ended(&h));
    CLEANUP(freep) char *said = answer(&h);
    ck_assert_msg(said != NULL && strstr(said, words) != NULL, "%s: %s", words, said);
    heard_done(&h);
}

START_TEST(a_peer_that_is_removed_while_connected_is_cut)
{
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    come_in(&h, &two, 2);
    transport_check_again(transport);
    run_for(20);
    ck_assert(!has_ended(&h) && !read_ended);
    removed = 2;
    transport_check_again(transport);
    run_until(has_ended(&h) && read_ended);
    heard_done(&h);
    then_refused(&two, 2, SELF, 1, "was removed");
    cert_done(&two);
    teardown();
}
END_TEST

static size_t keys_in_answer(const struct heard *h)
{
    RaftHello *hello = raft_hello__unpack(NULL, h->data.data[3], h->data.data + 4);
    ck_assert_ptr_nonnull(hello);
    size_t n = hello->n_data_keys;
    raft_hello__free_unpacked(hello, NULL);
    return n;
}

START_TEST(data_keys_are_for_those_who_are_welcome)
{
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    come_in(&h, &two, 2);
    ck_assert_uint_eq(keys_in_answer(&h), 1);
    heard_done(&h);
    removed = 2;
    dial(&h, &two);
    say_hello(&h, 2, SELF, 1);
    run_until(has_ended(&h));
    ck_assert_uint_eq(keys_in_answer(&h), 0);
    heard_done(&h);
    cert_done(&two);
    teardown();
}
END_TEST

START_TEST(each_wrong_hello_is_refused_in_its_own_words)
{
    setup();
    struct cert two = paper_of(2);
    then_refused(&two, 3, SELF, 1, "server2 is not server3");
    then_refused(&two, 2, 9, 1, "meant for server");
    then_refused(&two, 2, SELF, 2, "force-new-cluster");
    needed_level = 1; /* and it says none */
    then_refused(&two, 2, SELF, 1, "upgrade it");
    ck_assert_uint_eq(n_accepted, 0);
    cert_done(&two);
    teardown();
}
END_TEST

START_TEST(junk_behind_a_good_hello_ends_the_connection_and_nothing_else)
{
    static const struct {
        uint64_t words[3];
        size_t n;
    } junk[] = {
        {{0, 24}, 16},                              /* no type */
        {{UINT64_MAX, UINT64_MAX}, 16},             /* noise */
        {{RAFT_IO_APPEND_ENTRIES, UINT64_MAX}, 16}, /* huge */
        {{RAFT_IO_APPEND_ENTRIES, 1ull << 40}, 16}, /* large enough to be allocated */
        {{RAFT_IO_TIMEOUT_NOW, 8, 1}, 24},          /* a short header */
        {{RAFT_IO_INSTALL_SNAPSHOT, 1}, 16},        /* a shorter one */
        {{RAFT_IO_REQUEST_VOTE, 0}, 16},            /* none */
    };
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    for (size_t i = 0; i < ARRAY_SIZE(junk); i++) {
        come_in(&h, &two, 2);
        stream_write(h.s, (const uint8_t *)junk[i].words, junk[i].n);
        run_until(has_ended(&h) && read_ended);
        ck_assert_msg(n_read == 0, "junk %zu reached libraft", i);
        heard_done(&h);
    }
    come_in(&h, &two, 2); /* half a message, and the peer is gone */
    stream_write(h.s, (const uint8_t *)&(uint64_t){RAFT_IO_TIMEOUT_NOW}, 8);
    stream_write(h.s, (const uint8_t *)&(uint64_t){24}, 8);
    run_for(20);
    heard_done(&h);
    run_until(read_ended);
    ck_assert_uint_eq(n_read, 0);

    come_in(&h, &two, 2);
    uint64_t good[5] = {RAFT_IO_TIMEOUT_NOW, 24, 1, 2, 3};
    stream_write(h.s, (const uint8_t *)good, sizeof(good));
    run_until(n_read == sizeof(good));
    heard_done(&h);
    run_until(read_ended);
    cert_done(&two);
    teardown();
}
END_TEST

#define OF_ONE 8 /* as in transport.c */
#define OF_ALL 64

START_TEST(one_peer_that_says_nothing_does_not_fill_the_house)
{
    setup();
    struct cert two = paper_of(2), three = paper_of(3);
    struct heard silent[OF_ONE], late, other;
    for (size_t i = 0; i < OF_ONE; i++)
        dial(&silent[i], &two);
    run_for(20);
    dial(&late, &two);
    run_until(has_ended(&late));
    for (size_t i = 0; i < OF_ONE; i++)
        ck_assert(!has_ended(&silent[i]));
    come_in(&other, &three, 3);
    heard_done(&other);
    run_until(read_ended);
    say_hello(&silent[0], 2, SELF, 1); /* one of them speaks: there is room for another */
    run_until(is_welcome(&silent[0]));
    heard_done(&late);
    dial(&late, &two);
    run_for(20);
    ck_assert(!has_ended(&late));
    heard_done(&late);
    for (size_t i = 0; i < OF_ONE; i++)
        heard_done(&silent[i]);
    run_until(accepted == NULL);
    cert_done(&two);
    cert_done(&three);
    teardown();
}
END_TEST

START_TEST(a_peer_with_many_certificates_is_still_one)
{
    setup();
    struct cert papers[OF_ONE + 1], three = paper_of(3);
    struct heard silent[OF_ONE], late, other;
    for (size_t i = 0; i < ARRAY_SIZE(papers); i++)
        papers[i] = paper_of(2);
    for (size_t i = 0; i < OF_ONE; i++)
        dial(&silent[i], &papers[i]);
    run_for(20);
    dial(&late, &papers[OF_ONE]);
    run_until(has_ended(&late));
    ck_assert(!has_ended(&silent[0])); /* nor does time make room */
    heard_done(&late);
    come_in(&other, &three, 3);
    heard_done(&other);
    run_until(read_ended);
    for (size_t i = 0; i < OF_ONE; i++)
        heard_done(&silent[i]);
    for (size_t i = 0; i < ARRAY_SIZE(papers); i++)
        cert_done(&papers[i]);
    cert_done(&three);
    teardown();
}
END_TEST

#define TOLD_WHY 32 /* REFUSED_LINKS_MAX */

START_TEST(who_may_not_speak_takes_no_room_of_those_who_may)
{
    setup();
    struct cert worker = cert_of("worker", &root), three = paper_of(3);
    struct heard workers[OF_ALL + 1], other;
    size_t told = 0;
    for (size_t i = 0; i < ARRAY_SIZE(workers); i++)
        dial(&workers[i], &worker); /* and says nothing, nor takes its answer's end for one */
    come_in(&other, &three, 3);
    for (size_t i = 0; i < ARRAY_SIZE(workers); i++) {
        run_until(has_ended(&workers[i]));
        CLEANUP(freep) char *said = answer(&workers[i]);
        told += said != NULL && strstr(said, "may not speak raft") != NULL;
        heard_done(&workers[i]);
    }
    ck_assert_uint_ge(told, TOLD_WHY);
    heard_done(&other);
    run_until(read_ended);
    cert_done(&worker);
    cert_done(&three);
    teardown();
}
END_TEST

START_TEST(many_that_say_nothing_have_a_limit_too)
{
    setup();
    struct cert papers[OF_ALL / OF_ONE], late_paper = paper_of(99);
    struct heard silent[OF_ALL], late;
    for (size_t i = 0; i < ARRAY_SIZE(papers); i++)
        papers[i] = paper_of(2 + (int)i);
    for (size_t i = 0; i < OF_ALL; i++)
        dial(&silent[i], &papers[i / OF_ONE]);
    run_for(20);
    dial(&late, &late_paper);
    run_until(has_ended(&late));
    heard_done(&late);
    for (size_t i = 0; i < OF_ALL; i++)
        heard_done(&silent[i]);
    run_for(20);
    come_in(&late, &late_paper, 99);
    heard_done(&late);
    run_until(read_ended);
    for (size_t i = 0; i < ARRAY_SIZE(papers); i++)
        cert_done(&papers[i]);
    cert_done(&late_paper);
    teardown();
}
END_TEST

static void on_connected(struct raft_uv_connect *req, struct uv_stream_s *stream, int status)
{
    ck_assert_int_eq(status, 0);
    req->data = stream;
}

START_TEST(a_manager_that_dials_gets_the_data_key_that_it_lacks)
{
    struct raft_uv_connect req = {0};
    setup();
    client_tls = ctx_of(false, &own, &root);

    ck_assert_int_eq(r->connect(r, &req, SELF, "node:1", on_connected), 0);
    run_until(req.data != NULL);

    ck_assert_uint_eq(taken_key, 2);
    uv_close(req.data, on_freed);
    tls_ctx_unref(client_tls);
    teardown();
}
END_TEST

/* ---- Evidence that a peer has died ---- */

/* Returns a socket on the peer's port. It refuses connections until it listens. */
static int bind_peer_port(void)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(sa);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, len), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&sa, &len), 0);
    peer_port = ntohs(sa.sin_port);
    return fd;
}

static bool has_caller(int listening_fd)
{
    return poll(&(struct pollfd){.fd = listening_fd, .events = POLLIN}, 1, 0) == 1;
}

static void on_not_connected(struct raft_uv_connect *req, struct uv_stream_s *stream, int status)
{
    (void)stream;
    ck_assert_int_eq(status, RAFT_NOCONNECTION);
    req->data = req;
}

static void dial_server_2(struct raft_uv_connect *req)
{
    *req = (struct raft_uv_connect){0};
    client_tls = ctx_of(false, &own, &root);
    ck_assert_int_eq(r->connect(r, req, 2, "node:2", on_not_connected), 0);
}

static void await_failure(const struct raft_uv_connect *req)
{
    run_until(req->data != NULL);
    tls_ctx_unref(client_tls);
}

static void let_server_2_come_and_close(void)
{
    struct cert two = paper_of(2);
    struct heard h;
    come_in(&h, &two, 2);
    heard_done(&h);
    run_until(read_ended);
    cert_done(&two);
}

START_TEST(a_peer_is_gone_only_when_it_has_both_closed_and_refused)
{
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    struct raft_uv_connect req;
    int fd = bind_peer_port();
    let_server_2_come_and_close();
    ck_assert_uint_eq(gone_id, 0);

    come_in(&h, &two, 2);
    dial_server_2(&req);
    await_failure(&req);
    ck_assert_uint_eq(gone_id, 0);

    heard_done(&h);
    run_until(gone_id == 2);
    close(fd);
    cert_done(&two);
    teardown();
}
END_TEST

/* As behind a firewall that rejects all packets. In the second round the reset follows data. */
START_TEST(a_peer_whose_connection_is_reset_is_not_gone)
{
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    struct raft_uv_connect req;
    int fd = bind_peer_port();
    let_server_2_come_and_close(); /* an earlier close does not count */

    for (int i = 0; i < 2; i++) {
        come_in(&h, &two, 2);
        int own_fd = stream_dup_fd(h.s);
        if (i == 1)
            ck_assert_int_eq(write(own_fd, "\x17", 1), 1); /* the start of a TLS record */
        ck_assert_int_eq(connect(own_fd, &(struct sockaddr){AF_UNSPEC}, sizeof(struct sockaddr)),
                         0);
        close(own_fd);
        run_until(read_ended);
        heard_done(&h);
        dial_server_2(&req);
        await_failure(&req);
        ck_assert_uint_eq(gone_id, 0);
    }
    close(fd);
    cert_done(&two);
    teardown();
}
END_TEST

START_TEST(a_peer_whose_listener_closes_last_is_gone)
{
    setup();
    struct raft_uv_connect req;
    let_server_2_come_and_close();
    int fd = bind_peer_port();
    ck_assert_int_eq(listen(fd, 1), 0);
    dial_server_2(&req);
    run_until(has_caller(fd));

    close(fd);
    await_failure(&req);

    ck_assert_uint_eq(gone_id, 2);
    teardown();
}
END_TEST

START_TEST(a_peer_that_listens_is_not_gone_however_its_connections_end)
{
    setup();
    struct raft_uv_connect req;
    let_server_2_come_and_close();
    int fd = bind_peer_port();
    ck_assert_int_eq(listen(fd, 1), 0);
    dial_server_2(&req);

    for (int i = 0; i < 2; i++) {
        run_until(has_caller(fd));
        close(accept(fd, NULL, NULL));
    }
    await_failure(&req);

    ck_assert_uint_eq(gone_id, 0);
    ck_assert(!has_caller(fd));
    close(fd);
    teardown();
}
END_TEST

START_TEST(without_free_descriptors_a_peer_is_dropped_and_may_come_again)
{
    setup();
    struct cert two = paper_of(2);
    struct heard h;
    struct rlimit usual;
    dial(&h, &two);
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, usual.rlim_max}), 0);

    say_hello(&h, 2, SELF, 1);
    run_until(has_ended(&h));

    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &usual), 0);
    ck_assert_uint_eq(n_accepted, 0);
    heard_done(&h);
    come_in(&h, &two, 2);
    heard_done(&h);
    cert_done(&two);
    teardown();
}
END_TEST

UNIT_MAIN("manager/raft/transport", a_peer_that_is_removed_while_connected_is_cut,
          data_keys_are_for_those_who_are_welcome, each_wrong_hello_is_refused_in_its_own_words,
          junk_behind_a_good_hello_ends_the_connection_and_nothing_else,
          one_peer_that_says_nothing_does_not_fill_the_house,
          a_peer_with_many_certificates_is_still_one,
          who_may_not_speak_takes_no_room_of_those_who_may, many_that_say_nothing_have_a_limit_too,
          a_manager_that_dials_gets_the_data_key_that_it_lacks,
          a_peer_is_gone_only_when_it_has_both_closed_and_refused,
          a_peer_whose_connection_is_reset_is_not_gone, a_peer_whose_listener_closes_last_is_gone,
          a_peer_that_listens_is_not_gone_however_its_connections_end,
          without_free_descriptors_a_peer_is_dropped_and_may_come_again)
