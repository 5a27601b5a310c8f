/* api_hooks_test.c - tests manager/api_hooks.c: who may ask over the gate, and until when. */
#include "manager/api/api.h"

#include <time.h>

#include "common/crypto/x509.h"
#include "manager/ca/ca.h"
#include "manager/parts/parts.h"
#include "proto/message.h"
#include "tests/lib/given.h"
#include "tests/unit/common/net/net_fixture.h"

#define EVENTS "GET /events HTTP/1.1\r\nHost: x\r\n\r\n"

static struct given *g;
static struct manager m;
static struct listener *listener;
static struct tls_ctx *server_tls;
static Cluster *cluster;
static char *root_pem;
static int64_t now_ns;

struct paper {
    char *key, *pem;
    struct id id;
};

static void given_role(const char *hostname, NodeSpec__Role role)
{
    Node *o = node_copy(the_node(g, hostname)->o);
    o->spec->role = role;
    Change *c = given_change(g);
    change_put_node(c, o);
    given_update(g, c);
}

static struct paper given_manager(const char *hostname)
{
    struct paper p = {0};
    uint8_t *csr = NULL;
    size_t csr_len;
    static uint64_t serial;
    ck_assert_int_eq(x509_key_new(&p.key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(p.key, &csr, &csr_len, NULL), 0);
    ck_assert_int_eq(x509_csr_id(csr, csr_len, &p.id, NULL), 0);
    ck_assert_int_eq(ca_issue(cluster, p.id, NODE_SPEC__ROLE__MANAGER, csr, csr_len, ++serial,
                              now_ns, &p.pem, NULL),
                     0);
    free(csr);
    given_node_with_id(g, hostname, p.id);
    given_role(hostname, NODE_SPEC__ROLE__MANAGER);
    return p;
}

static void paper_done(struct paper *p)
{
    x509_wipe_free(p->key);
    free(p->pem);
}

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln, (void)arg;
    api_add(m.api, s);
}

static struct tls_ctx *tls_of(bool server, const struct paper *p)
{
    const struct tls_options opt = {.server = server,
                                    .chain_pem = p->pem,
                                    .key_pem = p->key,
                                    .roots_pem = root_pem,
                                    .verify = TLS_VERIFY_REQUIRE};
    struct tls_ctx *c = NULL;
    struct err e = {0};
    ck_assert_msg(tls_ctx_new(&c, &opt, &e) == 0, "%s", e.msg);
    return c;
}

static void setup(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts); /* OpenSSL looks at the real clock */
    now_ns = (int64_t)ts.tv_sec * 1000000000;
    net_start();
    g = given_new();
    cluster = cluster_copy(store_cluster(g->store));
    if (cluster->ca != NULL)
        root_ca__free_unpacked(cluster->ca, NULL);
    ck_assert_int_eq(ca_new_root(loop, now_ns, &cluster->ca, NULL), 0);
    Change *c = given_change(g);
    change_put_cluster(c, cluster_copy(cluster));
    given_update(g, c);
    root_pem =
        xstrndup((char *)cluster->ca->certificate_pem.data, cluster->ca->certificate_pem.len);
    struct paper own = given_manager("self");
    server_tls = tls_of(true, &own);
    paper_done(&own);
    m = (struct manager){.loop = loop, .store = g->store};
    m.api = api_new(loop, g->store, &manager_api_ops, &m);
    struct listener_options opt = {.stream = {.tls = server_tls}};
    ck_assert_int_eq(listener_new_tcp(&listener, loop, "127.0.0.1", 0, &opt, on_accept, NULL, NULL),
                     0);
}

static void teardown(void)
{
    bool closed = false;
    net_close_listener(listener);
    api_close(m.api, net_note_true, &closed);
    run_until(closed);
    api_free(m.api);
    tls_ctx_unref(server_tls);
    free(root_pem);
    object_free(cluster);
    given_free(g);
    net_stop();
}

static void dial(struct heard *h, const struct paper *p)
{
    struct tls_ctx *tls = tls_of(false, p);
    const struct stream_options opt = {.tls = tls};
    h->s = stream_connect_tcp(loop, "127.0.0.1", listener_port(listener), &opt, &heard_ops, h);
    run_until(h->n_opens == 1);
    tls_ctx_unref(tls);
}

static void ask(struct heard *h)
{
    stream_write(h->s, EVENTS, strlen(EVENTS));
}

static bool has(struct heard *h, const char *text)
{
    return strstr(buf_str(&h->data), text) != NULL;
}

START_TEST(streams_of_a_demoted_manager_end_and_of_the_others_go_on)
{
    setup();
    struct paper a = given_manager("a"), b = given_manager("b");
    struct heard of_a = {0}, of_b = {0};
    dial(&of_a, &a);
    dial(&of_b, &b);
    ask(&of_a);
    ask(&of_b);
    run_until(has(&of_a, "200 OK") && has(&of_b, "200 OK"));
    api_check_again(m.api);
    run_for(20);
    ck_assert_uint_eq(of_a.n_eofs + of_a.n_closes, 0);

    given_role("a", NODE_SPEC__ROLE__WORKER);
    api_check_again(m.api);
    run_until(of_a.n_eofs + of_a.n_closes > 0);
    ck_assert_uint_eq(of_b.n_eofs + of_b.n_closes, 0);
    heard_done(&of_a);
    heard_done(&of_b);
    paper_done(&a);
    paper_done(&b);
    teardown();
}
END_TEST

static void given_membership(const char *hostname, Node__Membership membership)
{
    const struct node *n = the_node(g, hostname);
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = n->o->id;
    r.keep_state = r.set_membership = true;
    r.message = r.addr = r.manager_addr = (char *)"";
    r.membership = membership;
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
}

START_TEST(a_demoted_manager_may_ask_until_raft_has_let_it_go)
{
    setup();
    struct paper a = given_manager("a");
    struct heard h = {0};
    dial(&h, &a);
    given_membership("a", NODE__MEMBERSHIP__VOTER);
    given_role("a", NODE_SPEC__ROLE__WORKER);
    api_check_again(m.api);
    ask(&h);
    run_until(has(&h, "200 OK"));

    given_membership("a", NODE__MEMBERSHIP__NO_MEMBER);
    api_check_again(m.api);
    run_until(h.n_eofs + h.n_closes > 0);
    heard_done(&h);
    paper_done(&a);
    teardown();
}
END_TEST

START_TEST(who_is_no_manager_any_more_is_answered_403_on_an_open_connection)
{
    setup();
    struct paper a = given_manager("a");
    struct heard h = {0};
    dial(&h, &a);
    given_role("a", NODE_SPEC__ROLE__WORKER);
    ask(&h);
    run_until(has(&h, "403 Forbidden") && has(&h, "only managers may use this API"));
    heard_done(&h);
    paper_done(&a);
    teardown();
}
END_TEST

START_TEST(one_who_was_removed_is_answered_403_too)
{
    setup();
    struct paper a = given_manager("a");
    struct heard h = {0};
    dial(&h, &a);
    Change *c = given_change(g);
    change_remove_node(c, a.id);
    given_update(g, c);
    ask(&h);
    run_until(has(&h, "403 Forbidden"));
    heard_done(&h);
    paper_done(&a);
    teardown();
}
END_TEST

static void count_node(void *count, struct id node)
{
    (void)node;
    ++*(size_t *)count;
}

/* An update that waits for the nodes to confirm a guard asks again after the leadership is lost. */
START_TEST(a_manager_without_control_loops_knows_no_informed_node)
{
    size_t count = 0;
    setup();
    manager_api_ops.each_informed(&m, &(struct service){0}, count_node, &count);
    ck_assert_uint_eq(count, 0);
    teardown();
}
END_TEST

UNIT_MAIN("manager/api_hooks", a_manager_without_control_loops_knows_no_informed_node,
          streams_of_a_demoted_manager_end_and_of_the_others_go_on,
          a_demoted_manager_may_ask_until_raft_has_let_it_go,
          who_is_no_manager_any_more_is_answered_403_on_an_open_connection,
          one_who_was_removed_is_answered_403_too)
