/* ca_test.c - tests manager/ca/ca.c */
#include "manager/ca/ca.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/crypto/x509.h"
#include "common/loop.h"
#include "common/mem.h"
#include "proto/message.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

static struct given *g;
static Cluster *cluster;
static char *key;
static uint8_t *csr;
static size_t csr_len;

static void setup(void)
{
    g = given_new();
    cluster = cluster_copy(store_cluster(g->store));
    if (cluster->ca != NULL)
        root_ca__free_unpacked(cluster->ca, NULL);
    ck_assert_int_eq(ca_new_root(g->loop, GIVEN_WALL_NS, &cluster->ca, NULL), 0);
    Change *c = given_change(g);
    change_put_cluster(c, cluster_copy(cluster));
    given_update(g, c);
    ck_assert_int_eq(x509_key_new(&key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(key, &csr, &csr_len, NULL), 0);
}

static void teardown(void)
{
    object_free(cluster);
    x509_wipe_free(key);
    free(csr);
    given_free(g);
}

/* The id that our key makes, and a node of it in the store. */
static struct id key_id(void)
{
    struct id id;
    ck_assert_int_eq(x509_csr_id(csr, csr_len, &id, NULL), 0);
    return id;
}

static struct id given_node_of_key(void)
{
    return given_node_with_id(g, "a", key_id());
}

static X509 *read_certificate(char *pem)
{
    BIO *b = BIO_new_mem_buf(pem, -1);
    X509 *c = PEM_read_bio_X509(b, NULL, NULL, NULL);
    BIO_free(b);
    free(pem);
    return c;
}

static X509 *certificate_of(struct id node)
{
    char *pem = NULL;
    ck_assert_int_eq(ca_issue(cluster, node, NODE_SPEC__ROLE__WORKER, csr, csr_len, 5,
                              GIVEN_WALL_NS, &pem, NULL),
                     0);
    return read_certificate(pem);
}

START_TEST(each_token_grants_its_role_and_a_wrong_one_nothing)
{
    setup();
    NodeSpec__Role role;
    struct err e = {0};
    ck_assert_int_eq(ca_check_token(cluster, cluster->ca->join_token_worker, &role, &e), 0);
    ck_assert_int_eq(role, NODE_SPEC__ROLE__WORKER);
    ck_assert_int_eq(ca_check_token(cluster, cluster->ca->join_token_manager, &role, &e), 0);
    ck_assert_int_eq(role, NODE_SPEC__ROLE__MANAGER);

    CLEANUP(freep) char *rotated = ca_new_token(g->loop, cluster->ca);
    ck_assert_int_eq(ca_check_token(cluster, rotated, &role, &e), ERR_DENIED);
    ck_assert(strstr(e.msg, "rotated") != NULL);
    RootCa *other = NULL;
    ck_assert_int_eq(ca_new_root(g->loop, GIVEN_WALL_NS, &other, NULL), 0);
    ck_assert_int_eq(ca_check_token(cluster, other->join_token_worker, &role, &e), ERR_DENIED);
    ck_assert(strstr(e.msg, "another cluster") != NULL);
    root_ca__free_unpacked(other, NULL);
    ck_assert_int_eq(ca_check_token(cluster, "junk", &role, &e), ERR_DENIED);
    teardown();
}
END_TEST

START_TEST(a_certificate_names_its_node_and_the_store_says_whether_it_counts)
{
    setup();
    const struct node *node;
    struct err e = {0};
    X509 *c = certificate_of(key_id());
    ck_assert_int_eq(ca_identify(g->store, c, GIVEN_WALL_NS, &node, &e), ERR_NOT_FOUND);
    ck_assert(strstr(e.msg, "not part of this swarm") != NULL);

    struct id known = given_node_of_key();
    ck_assert_int_eq(ca_identify(g->store, c, GIVEN_WALL_NS, &node, &e), 0);
    ck_assert(id_equal(node->id, known));
    ck_assert_int_eq(ca_identify_manager(g->store, c, GIVEN_WALL_NS, &node, &e), ERR_DENIED);
    ck_assert(strstr(e.msg, "is not a manager") != NULL);

    Change *change = given_change(g);
    change_remove_node(change, known);
    given_update(g, change);
    ck_assert_int_eq(ca_identify(g->store, c, GIVEN_WALL_NS, &node, &e), ERR_NOT_FOUND);
    X509_free(c);
    ck_assert_int_eq(ca_identify(g->store, NULL, GIVEN_WALL_NS, &node, &e), ERR_UNAUTHENTICATED);
    teardown();
}
END_TEST

START_TEST(an_ended_certificate_still_says_who_but_counts_for_nothing_else)
{
    setup();
    const struct node *node = NULL;
    struct err e = {0};
    given_node_of_key();
    X509 *c = certificate_of(key_id());
    int64_t end_ns = GIVEN_WALL_NS + ca_life_ns(cluster);
    ck_assert_int_eq(
        ca_identify(g->store, c, end_ns + X509_CLOCKS_APART_NS - 1000000000, &node, &e), 0);
    node = NULL;
    int64_t late_ns = end_ns + X509_CLOCKS_APART_NS + 1000000000;
    ck_assert_int_eq(ca_identify(g->store, c, late_ns, &node, &e), ERR_UNAUTHENTICATED);
    ck_assert(strstr(e.msg, "must be renewed") != NULL);
    ck_assert_int_eq(ca_identify_manager(g->store, c, late_ns, &node, &e), ERR_UNAUTHENTICATED);
    ck_assert_ptr_null(node);
    ck_assert_int_eq(ca_identify_of_any_age(g->store, c, &node, &e), 0);
    ck_assert(id_equal(node->id, key_id()));
    X509_free(c);
    teardown();
}
END_TEST

/* The root key is in every manager's memory: who was one may have kept it. */
START_TEST(the_root_key_alone_makes_nobody_a_manager)
{
    setup();
    struct err e = {0};
    const struct node *node;
    char *pem = NULL, *root = NULL, *root_key = NULL;
    struct id manager = given_node_with_id(g, "m", (struct id){.b = {9}});
    Node *o = node_copy(the_node(g, "m")->o);
    o->spec->role = NODE_SPEC__ROLE__MANAGER;
    Change *change = given_change(g);
    change_put_node(change, o);
    given_update(g, change);
    root = xstrndup((char *)cluster->ca->certificate_pem.data, cluster->ca->certificate_pem.len);
    root_key = xstrndup((char *)cluster->ca->key_pem.data, cluster->ca->key_pem.len);
    struct id cluster_id;
    ck_assert(id_from_bytes(cluster->id.data, cluster->id.len, &cluster_id));
    struct id_text cn = id_text(manager), organization = id_text(cluster_id);
    const struct x509_grant grant = {.common_name = cn.s,
                                     .organization = organization.s,
                                     .unit = X509_UNIT_MANAGER,
                                     .serial = 6,
                                     .not_before_ns = GIVEN_WALL_NS,
                                     .not_after_ns = GIVEN_WALL_NS + 3600 * INT64_C(1000000000)};
    ck_assert_int_eq(x509_issue(root, root_key, csr, csr_len, &grant, &pem, NULL), 0);
    X509 *c = read_certificate(pem);
    ck_assert_int_eq(ca_identify_manager(g->store, c, GIVEN_WALL_NS, &node, &e),
                     ERR_UNAUTHENTICATED);
    ck_assert(strstr(e.msg, "its key is not that node's") != NULL);
    X509_free(c);
    ck_assert_int_eq(ca_issue(cluster, manager, NODE_SPEC__ROLE__MANAGER, csr, csr_len, 7,
                              GIVEN_WALL_NS, &pem, &e),
                     ERR_INVALID);
    ck_assert(strstr(e.msg, "the key is not that of node") != NULL);
    x509_wipe_free(root_key);
    free(root);
    teardown();
}
END_TEST

START_TEST(a_certificate_of_another_cluster_is_not_ours)
{
    setup();
    struct id a = given_node_of_key();
    struct err e = {0};
    const struct node *node;
    cluster->id.data[0] ^= 1;
    X509 *c = certificate_of(a);
    ck_assert_int_eq(ca_identify(g->store, c, GIVEN_WALL_NS, &node, &e), ERR_UNAUTHENTICATED);
    ck_assert(strstr(e.msg, "belongs to cluster") != NULL);
    X509_free(c);
    teardown();
}
END_TEST

START_TEST(a_removed_and_revoked_node_hears_that_it_was_removed)
{
    setup();
    struct id a = given_node_of_key();
    struct err e = {0};
    const struct node *node;
    X509 *c = certificate_of(a);
    RevokedCertificate r = REVOKED_CERTIFICATE__INIT, *list[] = {&r};
    r.node_id = (ProtobufCBinaryData){ID_BYTES, a.b};
    Cluster copy = *cluster;
    copy.n_revoked = 1;
    copy.revoked = list;
    Change *change = given_change(g);
    change_put_cluster(change, message_copy(&copy.base));
    given_update(g, change);
    ck_assert_int_eq(ca_identify(g->store, c, GIVEN_WALL_NS, &node, &e), ERR_DENIED);
    ck_assert(strstr(e.msg, "was removed from the swarm") != NULL);
    X509_free(c);
    teardown();
}
END_TEST

/* The worst case: the key is a node's, and the client has chosen that node's id as its name. */
START_TEST(a_certificate_for_the_api_is_no_nodes)
{
    setup();
    struct id_text name = id_text(given_node_of_key());
    const struct x509_grant grants[] = {{.common_name = name.s,
                                         .unit = X509_UNIT_CLIENT,
                                         .use = X509_FOR_CLIENT,
                                         .not_after_ns = 2 * GIVEN_WALL_NS},
                                        {.common_name = name.s,
                                         .unit = X509_UNIT_API,
                                         .use = X509_FOR_SERVER,
                                         .not_after_ns = 2 * GIVEN_WALL_NS}};
    for (size_t i = 0; i < ARRAY_SIZE(grants); i++) {
        char *pem = NULL;
        const struct node *node;
        ck_assert_int_eq(ca_certify(cluster, g->loop, csr, csr_len, &grants[i], &pem, NULL), 0);
        X509 *c = read_certificate(pem);
        ck_assert_int_eq(ca_identify_of_any_age(g->store, c, &node, NULL), ERR_UNAUTHENTICATED);
        ck_assert_uint_eq(X509_get_extended_key_usage(c), i == 0 ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
        X509_free(c);
    }
    teardown();
}
END_TEST

UNIT_MAIN("manager/ca/ca", a_certificate_for_the_api_is_no_nodes,
          each_token_grants_its_role_and_a_wrong_one_nothing,
          a_certificate_names_its_node_and_the_store_says_whether_it_counts,
          an_ended_certificate_still_says_who_but_counts_for_nothing_else,
          the_root_key_alone_makes_nobody_a_manager, a_certificate_of_another_cluster_is_not_ours,
          a_removed_and_revoked_node_hears_that_it_was_removed)
