/* raft_node_rig.h - three managers in one process, each with its own directory, store and port on
 * loopback: real files and real TLS connections. */
#ifndef TESTS_UNIT_MANAGER_RAFT_RAFT_NODE_RIG_H
#define TESTS_UNIT_MANAGER_RAFT_RAFT_NODE_RIG_H

#include "manager/raft/raft_node.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "common/crypto/x509.h"
#include "common/fs.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/listener.h"
#include "common/net/stream.h"
#include "common/tls/tls.h"
#include "manager/raft/raft_disk.h"
#include "manager/raft/transport.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "tests/lib/unit.h"

#define SERVERS 3
#define YEAR_NS (INT64_C(365) * 86400 * 1000000000)
#define NODE(i) ((struct id){.b = {(uint8_t)((i) + 1)}})

struct server {
    int i;
    struct store *store;
    struct transport *transport;
    struct raft_disk *disk;
    struct raft_node *raft;
    struct listener *listener;
    struct tls_ctx *server_tls, *client_tls;
    uint16_t port;
    bool up, closed, failed;
};

static uv_loop_t uv;
static uv_timer_t awake;
static struct loop *loop;
static char dir[64];
static const struct id cluster_id = {.b = {7}};
static char *root, *root_key;
static struct server servers[SERVERS];
static struct keyring keys;
static unsigned snapshot_threshold; /* 0: as in life */
static unsigned election_timeout_ms = 300;
static bool recovers; /* a server that is opened makes itself the only one */
static char last_failure[ERR_MSG_BYTES];

static void pump(void)
{
    uv_run(&uv, UV_RUN_ONCE);
}

static void keep_awake(uv_timer_t *t)
{
    (void)t; /* so that UV_RUN_ONCE comes back */
}

static bool resolve(void *arg, uint64_t raft_id, char *host, uint16_t *port)
{
    (void)arg;
    struct server *to = &servers[raft_id - 1];
    if (!to->up)
        return false;
    memcpy(host, "127.0.0.1", sizeof("127.0.0.1"));
    *port = to->port;
    return true;
}

static struct tls_ctx *client_tls(void *arg)
{
    return ((struct server *)arg)->client_tls;
}

/* Whoever has a certificate may speak; only silence is counted by node. */
static int identify(void *arg, X509 *certificate, struct id *ret_node, struct err *e)
{
    (void)arg;
    if (certificate == NULL)
        return err_set(e, ERR_UNAUTHENTICATED, "no certificate");
    *ret_node = (struct id){.b = {1}};
    return 0;
}

static int check_peer(void *arg, uint64_t raft_id, X509 *certificate, struct err *e)
{
    (void)arg;
    struct x509_facts f;
    char expected[32];
    snprintf(expected, sizeof(expected), "server%d", (int)raft_id);
    if (certificate == NULL || x509_facts(certificate, &f, e) < 0)
        return err_set(e, ERR_UNAUTHENTICATED, "no certificate");
    if (strcmp(f.common_name, expected) != 0)
        return err_set(e, ERR_DENIED, "%s is not %s", f.common_name, expected);
    return 0;
}

/* Whose hello each server has heard since it began. */
static bool has_heard[SERVERS][SERVERS];

static int check_level(void *arg, uint64_t raft_id, uint32_t level, struct err *e)
{
    (void)e;
    ck_assert_uint_eq(level, STORE_FEATURE_LEVEL);
    has_heard[((struct server *)arg)->i][raft_id - 1] = true;
    return 0;
}

static void broken(void *arg, uint64_t raft_id)
{
    const struct server *s = arg;
    if (raft_node_leader(s->raft) != (uint64_t)s->i + 1)
        raft_disk_redial(s->disk, raft_id);
}

static const struct transport_ops transport_ops = {.resolve = resolve,
                                                   .tls = client_tls,
                                                   .identify = identify,
                                                   .check_peer = check_peer,
                                                   .check_level = check_level,
                                                   .broken = broken};

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln;
    transport_accept(((struct server *)arg)->transport, s);
}

static void on_leadership(void *arg, bool is_leader)
{
    (void)arg;
    (void)is_leader;
}

static void on_failure(void *arg, const char *msg)
{
    struct server *s = arg;
    fprintf(stderr, "server %d: %s\n", s->i, msg);
    snprintf(last_failure, sizeof(last_failure), "%s", msg);
    s->failed = true;
}

static const struct raft_node_ops node_ops = {.on_leadership = on_leadership,
                                              .on_failure = on_failure};

static void on_level(void *arg, enum disk_level level, const char *why)
{
    (void)arg;
    (void)level;
    (void)why;
}

static const struct raft_disk_ops disk_ops = {.on_level = on_level};

/* A certificate for server<claimed> in the hands of server i. */
static void make_tls(struct server *s, int claimed)
{
    static const char *const alpn[] = {"swarm-raft", NULL};
    char *key, *pem;
    uint8_t *csr;
    size_t len;
    char name[32];
    snprintf(name, sizeof(name), "server%d", claimed + 1);
    struct x509_grant grant = {.common_name = name,
                               .serial = 1,
                               .not_before_ns = loop_wall_ns(loop) - YEAR_NS,
                               .not_after_ns = loop_wall_ns(loop) + YEAR_NS};
    ck_assert_int_eq(x509_key_new(&key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(key, &csr, &len, NULL), 0);
    ck_assert_int_eq(x509_issue(root, root_key, csr, len, &grant, &pem, NULL), 0);
    struct tls_options opt = {.server = true,
                              .chain_pem = pem,
                              .key_pem = key,
                              .roots_pem = root,
                              .verify = TLS_VERIFY_REQUIRE,
                              .alpn = alpn};
    tls_ctx_unref(s->server_tls);
    tls_ctx_unref(s->client_tls);
    ck_assert_int_eq(tls_ctx_new(&s->server_tls, &opt, NULL), 0);
    opt.server = false;
    ck_assert_int_eq(tls_ctx_new(&s->client_tls, &opt, NULL), 0);
    x509_wipe_free(key);
    free(csr);
    free(pem);
}

static int server_open(int i, bool bootstrap, struct err *e)
{
    struct server *s = &servers[i];
    s->i = i;
    s->closed = s->failed = false;
    s->store = store_new();
    if (s->server_tls == NULL)
        make_tls(s, i);
    s->transport = transport_new(loop, cluster_id, 1, &transport_ops, s);
    CLEANUP(freep) char *path = xasprintf("%s/%d", dir, i);
    ck_assert_int_eq(raft_disk_open(&s->disk, loop, path, s->transport, &disk_ops, s, e), 0);
    struct raft_node_options opt = {.loop = loop,
                                    .store = s->store,
                                    .io = raft_disk_io(s->disk),
                                    .raft_id = (uint64_t)i + 1,
                                    .keys = &keys,
                                    .election_timeout_ms = election_timeout_ms,
                                    .snapshot_threshold = snapshot_threshold,
                                    .ops = &node_ops,
                                    .arg = s};
    s->raft = raft_node_new(&opt, e);
    ck_assert_ptr_nonnull(s->raft);
    if (bootstrap)
        ck_assert_int_eq(raft_node_bootstrap(s->raft, e), 0);
    if (recovers)
        ck_assert_int_eq(raft_node_recover(s->raft, e), 0);
    struct listener_options ln = {.stream = {.tls = s->server_tls}};
    /* a new port each time: the last one may be somebody else's by now */
    ck_assert_int_eq(listener_new_tcp(&s->listener, loop, "127.0.0.1", 0, &ln, on_accept, s, e), 0);
    s->port = listener_port(s->listener);
    s->up = true;
    return raft_node_start(s->raft, e);
}

static void on_closed(void *arg)
{
    ((struct server *)arg)->closed = true;
}

static void server_close(int i)
{
    struct server *s = &servers[i];
    s->up = false;
    listener_close(s->listener, NULL, NULL);
    raft_node_close(s->raft, on_closed, s);
    while (!s->closed)
        pump();
    raft_node_free(s->raft);
    raft_disk_close(s->disk);
    transport_free(s->transport);
    store_free(s->store);
}

static void setup(void)
{
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&uv);
    loop = loop_uv_new(&uv);
    uv_timer_init(&uv, &awake);
    uv_timer_start(&awake, keep_awake, 5, 5);
    snprintf(dir, sizeof(dir), "/tmp/raft_node_test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(x509_key_new(&root_key, NULL), 0);
    ck_assert_int_eq(x509_root_new(root_key, "ca", loop_wall_ns(loop) - YEAR_NS,
                                   loop_wall_ns(loop) + YEAR_NS, &root, NULL),
                     0);
    keyring_init(&keys, cluster_id);
    keyring_add(&keys, 1, (const uint8_t[SEAL_KEY_BYTES]){1, 2, 3});
}

/* The loop ends by itself once nothing is left. A closed stream's handshake may still be with a
 * pool thread, and exit() would take OpenSSL from under it. */
static void teardown(void)
{
    uv_close((uv_handle_t *)&awake, NULL);
    uv_run(&uv, UV_RUN_DEFAULT);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
    fs_remove_tree(AT_FDCWD, dir, NULL);
}

static void end_cluster(void)
{
    for (int i = 0; i < SERVERS; i++)
        server_close(i);
    teardown();
}

static void until(bool (*true_)(void))
{
    for (int i = 0; i < 4000 && !true_(); i++)
        pump();
    ck_assert(true_());
}

static int leader_now(void)
{
    for (int i = 0; i < SERVERS; i++)
        if (servers[i].up && raft_node_is_leader(servers[i].raft))
            return i;
    return -1;
}

static bool somebody_leads(void)
{
    return leader_now() >= 0;
}

/* On a busy machine a leader may lose the others for a moment: waits until there is one. */
static int leader(void)
{
    until(somebody_leads);
    return leader_now();
}

static int answered, answer_code;

static void on_answer(void *arg, int rv, const struct err *e)
{
    (void)arg;
    (void)e;
    answered++;
    answer_code = rv;
}

static bool is_answered(void)
{
    return answered > 0;
}

static Node *some_node(int i, NodeSpec__Role role)
{
    struct id id = NODE(i);
    Node o = NODE__INIT;
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription d = NODE_DESCRIPTION__INIT;
    spec.role = role;
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.spec = &spec;
    o.description = &d;
    o.state = NODE__STATE__READY;
    o.manager_addr = (char *)"127.0.0.1:1";
    o.raft_id = role == NODE_SPEC__ROLE__MANAGER ? (uint64_t)i + 1 : 0;
    return message_copy(&o.base);
}

static int put_node(int i, NodeSpec__Role role)
{
    struct server *s = &servers[leader()];
    Change *c = change_new(loop_wall_ns(loop));
    change_put_node(c, some_node(i, role));
    answered = 0;
    store_update(s->store, c, on_answer, NULL);
    until(is_answered);
    return answer_code;
}

static bool all_know_node_9(void)
{
    for (int i = 0; i < SERVERS; i++)
        if (servers[i].up && store_node(servers[i].store, NODE(9)) == NULL)
            return false;
    return true;
}

static bool three_vote(void)
{
    struct raft_node_server list[8];
    int l = leader_now();
    if (l < 0 || raft_node_servers(servers[l].raft, list, 8) != 3)
        return false;
    return list[0].role == 1 && list[1].role == 1 && list[2].role == 1;
}

static void form_cluster(void)
{
    struct err e = {0};
    ck_assert_int_eq(server_open(0, true, &e), 0);
    for (int i = 0; i < SERVERS; i++) {
        if (i > 0)
            ck_assert_int_eq(server_open(i, false, &e), 0);
        ck_assert_int_eq(put_node(i, NODE_SPEC__ROLE__MANAGER), 0);
    }
    until(three_vote);
}

#endif
