/* x509_test.c - tests common/crypto/x509.c */
#include "common/crypto/x509.h"

#include <openssl/pem.h>
#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

#define DAY_NS (INT64_C(86400) * 1000000000)

static char *root_key, *root, *node_key;
static uint8_t *csr;
static size_t csr_len;

static void make_all(void)
{
    ck_assert_int_eq(x509_key_new(&root_key, NULL), 0);
    ck_assert_int_eq(x509_root_new(root_key, "swarm-ca", 0, 7300 * DAY_NS, &root, NULL), 0);
    ck_assert_int_eq(x509_key_new(&node_key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(node_key, &csr, &csr_len, NULL), 0);
}

static void free_all(void)
{
    x509_wipe_free(root_key);
    x509_wipe_free(node_key);
    free(root);
    free(csr);
}

static const struct x509_grant grant = {.common_name = "node1",
                                        .organization = "cluster1",
                                        .unit = "swarm-node",
                                        .serial = 77,
                                        .not_before_ns = DAY_NS,
                                        .not_after_ns = 91 * DAY_NS};

START_TEST(an_issued_certificate_says_what_was_granted_and_fits_its_key)
{
    make_all();
    char *pem = NULL;
    ck_assert_int_eq(x509_issue(root, root_key, csr, csr_len, &grant, &pem, NULL), 0);
    struct x509_facts f;
    ck_assert_int_eq(x509_facts_pem(pem, &f, NULL), 0);
    ck_assert_str_eq(f.common_name, "node1");
    ck_assert_str_eq(f.organization, "cluster1");
    ck_assert_str_eq(f.unit, "swarm-node");
    ck_assert_uint_eq(f.serial, 77);
    ck_assert_int_eq(f.not_before_ns, DAY_NS);
    ck_assert_int_eq(f.not_after_ns, 91 * DAY_NS);
    ck_assert_int_eq(x509_check_pair(pem, node_key, NULL), 0);
    ck_assert_int_eq(x509_check_pair(pem, root_key, NULL), ERR_INVALID);
    free(pem);
    free_all();
}
END_TEST

START_TEST(a_request_that_was_changed_or_cut_is_refused)
{
    make_all();
    char *pem = NULL;
    for (size_t i = 0; i < csr_len; i++) {
        csr[i] ^= 1;
        ck_assert_int_lt(x509_issue(root, root_key, csr, csr_len, &grant, &pem, NULL), 0);
        csr[i] ^= 1;
        ck_assert_int_lt(x509_issue(root, root_key, csr, i, &grant, &pem, NULL), 0);
    }
    free_all();
}
END_TEST

START_TEST(a_requests_digest_names_its_key_and_no_other)
{
    make_all();
    uint8_t a[32], b[32], *again = NULL;
    size_t again_len;
    char *other_key = NULL;
    ck_assert_int_eq(x509_csr_digest(csr, csr_len, a, NULL), 0);
    ck_assert_int_eq(x509_csr_new(node_key, &again, &again_len, NULL), 0);
    ck_assert_int_eq(x509_csr_digest(again, again_len, b, NULL), 0);
    ck_assert_mem_eq(a, b, sizeof(a));
    free(again);
    ck_assert_int_eq(x509_key_new(&other_key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(other_key, &again, &again_len, NULL), 0);
    ck_assert_int_eq(x509_csr_digest(again, again_len, b, NULL), 0);
    ck_assert_mem_ne(a, b, sizeof(a));
    free(again);
    x509_wipe_free(other_key);
    free_all();
}
END_TEST

/* What a certificate for our request, in this name, says of whose it is. */
static int node_of(const char *name, struct id *ret, struct err *e)
{
    struct x509_grant named = grant;
    char *pem = NULL;
    named.common_name = name;
    ck_assert_int_eq(x509_issue(root, root_key, csr, csr_len, &named, &pem, NULL), 0);
    BIO *b = BIO_new_mem_buf(pem, -1);
    X509 *c = PEM_read_bio_X509(b, NULL, NULL, NULL);
    int rv = x509_node_id(c, ret, e);
    X509_free(c);
    BIO_free(b);
    free(pem);
    return rv;
}

START_TEST(a_certificate_names_the_node_whose_key_it_is_for_and_no_other)
{
    make_all();
    struct id own, other, named;
    struct err e = {0};
    ck_assert_int_eq(x509_csr_id(csr, csr_len, &own, NULL), 0);
    ck_assert_int_eq(node_of(id_text(own).s, &named, &e), 0);
    ck_assert(id_equal(named, own));
    other = own;
    other.b[ID_BYTES - 1] ^= 1; /* the root's key is ours, and does not help */
    ck_assert_int_eq(node_of(id_text(other).s, &named, &e), ERR_UNAUTHENTICATED);
    ck_assert(strstr(e.msg, "its key is not that node's") != NULL);
    ck_assert_int_eq(node_of("node1", &named, &e), ERR_UNAUTHENTICATED);
    ck_assert(strstr(e.msg, "names no node") != NULL);
    free_all();
}
END_TEST

START_TEST(junk_is_no_key_and_no_certificate)
{
    struct err e = {0};
    struct x509_facts f;
    ck_assert_int_eq(x509_facts_pem("junk", &f, &e), ERR_INVALID);
    ck_assert(strstr(e.msg, "certificate: ") == e.msg);
    uint8_t *der;
    size_t len;
    ck_assert_int_eq(x509_csr_new("junk", &der, &len, &e), ERR_INVALID);
}
END_TEST

UNIT_MAIN("common/x509", an_issued_certificate_says_what_was_granted_and_fits_its_key,
          a_request_that_was_changed_or_cut_is_refused,
          a_requests_digest_names_its_key_and_no_other,
          a_certificate_names_the_node_whose_key_it_is_for_and_no_other,
          junk_is_no_key_and_no_certificate)
