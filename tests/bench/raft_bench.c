/* raft_bench.c - how many proposals three managers acknowledge: real files, real TLS, one process
 * each.
 *
 *     raft_bench DIR [--in-flight N] [--seconds S] [--bytes B] [--port P]
 *
 * Forks three members with manager/raft, manager/store and a directory below DIR each; the first
 * makes the cluster, lets the others in, and then keeps N proposals in flight for S seconds (after
 * a second that does not count). A proposal puts a config with a payload of B bytes under one of
 * 1,000 names. It counts when its verdict is back: committed by two of three, written through to
 * their disks (libraft opens its segments with O_DSYNC), and applied.
 *
 * Prints one line of JSON. At the end the followers must hold what was acknowledged; otherwise, or
 * if leadership moved, it fails. Listens on 127.0.0.1:P to P+2: run it in a network namespace. */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "common/crypto/x509.h"
#include "common/fs.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/listener.h"
#include "common/net/stream.h"
#include "common/tls/tls.h"
#include "manager/raft/raft_disk.h"
#include "manager/raft/raft_node.h"
#include "manager/raft/transport.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "proto/message.h"

#define MEMBERS     3
#define NAMES       1000
#define WARM_UP_MS  1000
#define FORM_MS     30000
#define CATCH_UP_MS 5000
#define YEAR_NS     (INT64_C(365) * 86400 * 1000000000)

struct options {
    const char *dir;
    unsigned in_flight, seconds, bytes;
    uint16_t port;
};

/* What the processes share, and all that they share. */
struct board {
    _Atomic uint64_t applied[MEMBERS];
    _Atomic bool over; /* members close and end */
};

struct pass {
    char *root, *key[MEMBERS], *chain[MEMBERS];
};

/* One process's member. */
struct member {
    int i;
    const struct options *opt;
    struct board *board;
    uv_loop_t uv;
    struct loop *loop;
    struct store *store;
    struct transport *transport;
    struct raft_disk *disk;
    struct raft_node *raft;
    struct listener *listener;
    struct tls_ctx *server_tls, *client_tls;
    struct timer tick; /* tells the board, and wakes uv_run() */
};

/* The load, in the first member's process. */
struct load {
    struct member *m;
    uint8_t *payload;
    uint64_t next;
    unsigned in_flight;
    bool counting, stopping;
    uint64_t begin_ns, end_ns;
    uint32_t *latency_us;
    size_t acked, room;
    int failed; /* the first verdict that was none */
    struct err why;
};

struct proposal {
    struct load *load;
    uint64_t begin_ns;
};

static void die(const char *what, const struct err *e)
{
    fprintf(stderr, "raft_bench: %s%s%s\n", what, e != NULL ? ": " : "", e != NULL ? e->msg : "");
    exit(EXIT_FAILURE);
}

/* ---- a member */

static bool resolve(void *arg, uint64_t raft_id, char *host, uint16_t *port)
{
    const struct member *m = arg;
    memcpy(host, "127.0.0.1", sizeof("127.0.0.1"));
    *port = (uint16_t)(m->opt->port + raft_id - 1);
    return true;
}

static struct tls_ctx *client_tls(void *arg)
{
    return ((struct member *)arg)->client_tls;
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
    snprintf(expected, sizeof(expected), "member%d", (int)raft_id);
    if (certificate == NULL || x509_facts(certificate, &f, e) < 0)
        return err_set(e, ERR_UNAUTHENTICATED, "no certificate");
    if (strcmp(f.common_name, expected) != 0)
        return err_set(e, ERR_DENIED, "%s is not %s", f.common_name, expected);
    return 0;
}

static int check_level(void *arg, uint64_t raft_id, uint32_t level, struct err *e)
{
    (void)arg, (void)raft_id, (void)level, (void)e;
    return 0; /* all are this very program */
}

static const struct transport_ops transport_ops = {.resolve = resolve,
                                                   .tls = client_tls,
                                                   .identify = identify,
                                                   .check_peer = check_peer,
                                                   .check_level = check_level};

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln;
    transport_accept(((struct member *)arg)->transport, s);
}

static void on_leadership(void *arg, bool is_leader)
{
    (void)arg;
    (void)is_leader; /* who leads is asked after the load */
}

static void on_failure(void *arg, const char *msg)
{
    (void)arg;
    die(msg, NULL);
}

static const struct raft_node_ops node_ops = {.on_leadership = on_leadership,
                                              .on_failure = on_failure};

static void on_level(void *arg, enum disk_level level, const char *why)
{
    (void)arg;
    if (level != DISK_GOOD)
        die(why, NULL);
}

static const struct raft_disk_ops disk_ops = {.on_level = on_level};

static void on_tick(struct timer *t)
{
    struct member *m = CONTAINER_OF(t, struct member, tick);
    atomic_store(&m->board->applied[m->i], raft_node_applied(m->raft));
    timer_start(t, 5);
}

static void tls_make(struct member *m, const struct pass *p)
{
    static const char *const alpn[] = {"swarm-raft", NULL};
    struct tls_options opt = {.server = true,
                              .chain_pem = p->chain[m->i],
                              .key_pem = p->key[m->i],
                              .roots_pem = p->root,
                              .verify = TLS_VERIFY_REQUIRE,
                              .alpn = alpn};
    struct err e = {0};
    if (tls_ctx_new(&m->server_tls, &opt, &e) < 0)
        die("TLS", &e);
    opt.server = false;
    if (tls_ctx_new(&m->client_tls, &opt, &e) < 0)
        die("TLS", &e);
}

static void member_open(struct member *m, const struct pass *p)
{
    static const struct id cluster_id = {.b = {7}};
    struct err e = {0};
    struct keyring keys;
    uv_loop_init(&m->uv);
    m->loop = loop_uv_new(&m->uv);
    m->store = store_new();
    tls_make(m, p);
    keyring_init(&keys, cluster_id);
    keyring_add(&keys, 1, (const uint8_t[SEAL_KEY_BYTES]){1, 2, 3});
    m->transport = transport_new(m->loop, cluster_id, 1, &transport_ops, m);
    CLEANUP(freep) char *path = xasprintf("%s/%d", m->opt->dir, m->i);
    if (raft_disk_open(&m->disk, m->loop, path, m->transport, &disk_ops, m, &e) < 0)
        die("disk", &e);
    struct raft_node_options opt = {.loop = m->loop,
                                    .store = m->store,
                                    .io = raft_disk_io(m->disk),
                                    .raft_id = (uint64_t)m->i + 1,
                                    .keys = &keys,
                                    .ops = &node_ops,
                                    .arg = m};
    m->raft = raft_node_new(&opt, &e);
    if (m->raft == NULL || (m->i == 0 && raft_node_bootstrap(m->raft, &e) < 0))
        die("raft", &e);
    struct listener_options ln = {.stream = {.tls = m->server_tls}};
    if (listener_new_tcp(&m->listener, m->loop, "127.0.0.1", (uint16_t)(m->opt->port + m->i), &ln,
                         on_accept, m, &e) < 0)
        die("listen", &e);
    if (raft_node_start(m->raft, &e) < 0)
        die("start", &e);
    timer_init(&m->tick, m->loop, on_tick);
    timer_start(&m->tick, 5);
}

static bool run_until(struct member *m, bool (*true_)(struct member *m), uint64_t limit_ms)
{
    uint64_t end = uv_hrtime() + limit_ms * 1000000;
    while (!true_(m) && uv_hrtime() < end)
        uv_run(&m->uv, UV_RUN_ONCE);
    return true_(m);
}

/* ---- forming the cluster */

static bool leads(struct member *m)
{
    return raft_node_is_leader(m->raft);
}

static bool three_vote(struct member *m)
{
    struct raft_node_server list[MEMBERS];
    if (raft_node_servers(m->raft, list, MEMBERS) != MEMBERS)
        return false;
    return list[0].role == 1 && list[1].role == 1 && list[2].role == 1;
}

static void on_node_put(void *arg, int rv, const struct err *e)
{
    (void)arg;
    if (rv < 0)
        die("put node", e);
}

static void put_manager(struct member *m, int i)
{
    struct id id = {.b = {(uint8_t)(i + 1)}};
    Node o = NODE__INIT;
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription d = NODE_DESCRIPTION__INIT;
    spec.role = NODE_SPEC__ROLE__MANAGER;
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.spec = &spec;
    o.description = &d;
    o.state = NODE__STATE__READY;
    o.manager_addr = (char[]){"127.0.0.1:1"}; /* resolve() knows the real one */
    o.raft_id = (uint64_t)i + 1;
    Change *c = change_new(loop_wall_ns(m->loop));
    change_put_node(c, message_copy(&o.base));
    store_update(m->store, c, on_node_put, NULL);
}

/* ---- the load */

static void propose(struct load *l);

static void note(struct load *l, uint64_t latency_ns)
{
    if (l->acked == l->room) {
        l->room = l->room == 0 ? 1 << 16 : 2 * l->room;
        l->latency_us = xreallocarray(l->latency_us, l->room, sizeof(*l->latency_us));
    }
    l->latency_us[l->acked++] = (uint32_t)(latency_ns / 1000);
}

static void on_verdict(void *arg, int rv, const struct err *e)
{
    struct proposal *p = arg;
    struct load *l = p->load;
    l->in_flight--;
    if (rv < 0 && l->failed == 0) {
        l->failed = rv;
        l->why = *e;
    }
    if (l->counting && rv == 0)
        note(l, uv_hrtime() - p->begin_ns);
    free(p);
    if (!l->stopping && l->failed == 0)
        propose(l);
}

static void propose(struct load *l)
{
    struct proposal *p = xcalloc(1, sizeof(*p));
    uint32_t n = (uint32_t)(l->next++ % NAMES);
    struct id id = {.b = {9, (uint8_t)n, (uint8_t)(n >> 8)}};
    char name[32];
    snprintf(name, sizeof(name), "config-%u", n);
    Resource o = RESOURCE__INIT;
    o.kind = RESOURCE__KIND__CONFIG;
    o.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    o.name = name;
    o.data = (ProtobufCBinaryData){l->m->opt->bytes, l->payload};
    Change *c = change_new(loop_wall_ns(l->m->loop));
    change_put_resource(c, message_copy(&o.base));
    *p = (struct proposal){l, uv_hrtime()};
    l->in_flight++;
    store_update(l->m->store, c, on_verdict, p);
}

static bool is_quiet(struct member *m)
{
    (void)m;
    return false;
}

static int by_value(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

static void load_run(struct load *l)
{
    struct member *m = l->m;
    loop_random(m->loop, l->payload, m->opt->bytes);
    for (unsigned i = 0; i < m->opt->in_flight; i++)
        propose(l);
    (void)run_until(m, is_quiet, WARM_UP_MS);
    l->counting = true;
    l->begin_ns = uv_hrtime();
    (void)run_until(m, is_quiet, m->opt->seconds * UINT64_C(1000));
    l->counting = false;
    l->end_ns = uv_hrtime();
    l->stopping = true;
    for (uint64_t end = uv_hrtime() + UINT64_C(5000000000); l->in_flight > 0 && uv_hrtime() < end;)
        uv_run(&m->uv, UV_RUN_ONCE);
    if (l->failed != 0)
        die("a proposal failed", &l->why);
    if (l->in_flight > 0 || l->acked == 0 || !raft_node_is_leader(m->raft))
        die("proposals without a verdict, or leadership lost", NULL);
}

static bool followers_have_all(struct member *m)
{
    uint64_t applied = raft_node_applied(m->raft);
    return atomic_load(&m->board->applied[1]) >= applied &&
           atomic_load(&m->board->applied[2]) >= applied;
}

static void load_print(struct load *l)
{
    double seconds = (double)(l->end_ns - l->begin_ns) / 1e9;
    qsort(l->latency_us, l->acked, sizeof(*l->latency_us), by_value);
    printf("{\"per_second\": %.0f, \"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f, "
           "\"acknowledged\": %zu, \"in_flight\": %u, \"bytes\": %u}\n",
           (double)l->acked / seconds, l->latency_us[l->acked / 2] / 1e3,
           l->latency_us[l->acked * 99 / 100] / 1e3, l->latency_us[l->acked - 1] / 1e3, l->acked,
           l->m->opt->in_flight, l->m->opt->bytes);
    fflush(stdout);
}

/* ---- processes */

static void drive(struct member *m)
{
    if (!run_until(m, leads, FORM_MS))
        die("no leader", NULL);
    for (int i = 0; i < MEMBERS; i++)
        put_manager(m, i);
    if (!run_until(m, three_vote, FORM_MS))
        die("the three did not become voters", NULL);
    struct load l = {.m = m, .payload = xcalloc(1, m->opt->bytes)};
    load_run(&l);
    if (!run_until(m, followers_have_all, CATCH_UP_MS))
        die("followers do not hold what was acknowledged", NULL);
    load_print(&l);
    free(l.latency_us);
    free(l.payload);
}

static bool is_over(struct member *m)
{
    return atomic_load(&m->board->over);
}

static pid_t member_fork(int i, const struct options *opt, struct board *board,
                         const struct pass *p)
{
    pid_t pid = fork();
    if (pid != 0)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    struct member m = {.i = i, .opt = opt, .board = board};
    member_open(&m, p);
    if (i == 0)
        drive(&m);
    else
        (void)run_until(&m, is_over, UINT64_MAX / 2000000);
    _exit(EXIT_SUCCESS); /* the directory goes with the bench: nothing to close in order */
}

static void pass_make(struct pass *p)
{
    uv_loop_t uv;
    uv_loop_init(&uv);
    struct loop *loop = loop_uv_new(&uv);
    int64_t now = loop_wall_ns(loop);
    struct err e = {0};
    char *root_key;
    if (x509_key_new(&root_key, &e) < 0 ||
        x509_root_new(root_key, "ca", now - YEAR_NS, now + YEAR_NS, &p->root, &e) < 0)
        die("root certificate", &e);
    for (int i = 0; i < MEMBERS; i++) {
        CLEANUP(freep) uint8_t *csr = NULL;
        size_t len;
        char name[32];
        snprintf(name, sizeof(name), "member%d", i + 1);
        struct x509_grant grant = {.common_name = name,
                                   .serial = (uint64_t)i + 1,
                                   .not_before_ns = now - YEAR_NS,
                                   .not_after_ns = now + YEAR_NS};
        if (x509_key_new(&p->key[i], &e) < 0 || x509_csr_new(p->key[i], &csr, &len, &e) < 0 ||
            x509_issue(p->root, root_key, csr, len, &grant, &p->chain[i], &e) < 0)
            die("certificate", &e);
    }
    x509_wipe_free(root_key);
    loop_free(loop);
    uv_loop_close(&uv);
}

static unsigned number(const char *text, unsigned max)
{
    char *end;
    errno = 0;
    unsigned long v = strtoul(text, &end, 10);
    if (errno != 0 || *end != '\0' || end == text || v == 0 || v > max) {
        fprintf(stderr, "raft_bench: %s: not a number from 1 to %u\n", text, max);
        exit(2);
    }
    return (unsigned)v;
}

static struct options options_parse(int argc, char **argv)
{
    static const struct option longs[] = {{"in-flight", required_argument, NULL, 'n'},
                                          {"seconds", required_argument, NULL, 's'},
                                          {"bytes", required_argument, NULL, 'b'},
                                          {"port", required_argument, NULL, 'p'},
                                          {0}};
    struct options opt = {.in_flight = 64, .seconds = 5, .bytes = 256, .port = 7101};
    for (int c; (c = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
        switch (c) {
        case 'n':
            opt.in_flight = number(optarg, 60000);
            break;
        case 's':
            opt.seconds = number(optarg, 600);
            break;
        case 'b':
            opt.bytes = number(optarg, 65536);
            break;
        case 'p':
            opt.port = (uint16_t)number(optarg, 65000);
            break;
        default:
            exit(2);
        }
    }
    if (optind != argc - 1) {
        fprintf(stderr, "usage: raft_bench DIR [--in-flight N] [--seconds S] [--bytes B]\n");
        exit(2);
    }
    opt.dir = argv[optind];
    return opt;
}

int main(int argc, char **argv)
{
    struct options opt = options_parse(argc, argv);
    struct err e = {0};
    struct pass p = {0};
    signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_ERROR);
    if (fs_mkdirs(opt.dir, 0700, &e) < 0)
        die("directory", &e);
    struct board *board =
        mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (board == MAP_FAILED)
        die("mmap", NULL);
    pass_make(&p);

    pid_t pids[MEMBERS];
    for (int i = 0; i < MEMBERS; i++)
        pids[i] = member_fork(i, &opt, board, &p);
    int status = 0, first = 0, other;
    (void)waitpid(pids[0], &first, 0);
    atomic_store(&board->over, true);
    for (int i = 1; i < MEMBERS; i++) {
        (void)waitpid(pids[i], &other, 0);
        status |= other;
    }
    return first == 0 && status == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
