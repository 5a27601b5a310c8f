/* node_keys_test.c - tests common/crypto/node_keys.c, and the certificates for such keys. */
#include "common/crypto/node_keys.h"

#include "common/crypto/endorsement.h"
#include "common/crypto/x509.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define END_NS (INT64_C(4000000000) * 1000000000)

static struct id id_of(const char *keys)
{
    CLEANUP(freep) uint8_t *csr = NULL;
    size_t len;
    struct id id;
    ck_assert(x509_csr_new(keys, &csr, &len, NULL) == 0 && x509_csr_id(csr, len, &id, NULL) == 0);
    return id;
}

/* Signed by a root of its own. `bound` NULL: as by somebody who has only the root's key. NULL:
 * refused. */
static char *issue(const char *keys, struct id name, const struct id *bound)
{
    CLEANUP(freep) char *root_key = NULL;
    CLEANUP(freep) char *root = NULL;
    CLEANUP(freep) uint8_t *csr = NULL;
    char *pem = NULL;
    size_t len;
    const struct id_text text = id_text(name);
    const struct x509_grant grant = {
        .common_name = text.s, .serial = 1, .not_after_ns = END_NS, .key_id = bound};
    ck_assert(x509_key_new(&root_key, NULL) == 0 &&
              x509_root_new(root_key, "root", 0, END_NS, &root, NULL) == 0 &&
              x509_csr_new(keys, &csr, &len, NULL) == 0);
    return x509_issue(root, root_key, csr, len, &grant, &pem, NULL) == 0 ? pem : NULL;
}

static char *keys_after(unsigned changes)
{
    char *keys = NULL;
    ck_assert_int_eq(x509_key_new(&keys, NULL), 0);
    for (unsigned i = 0; i < changes; i++) {
        CLEANUP(freep) char *old = keys;
        ck_assert_int_eq(node_keys_extend(old, &keys, NULL), 0);
    }
    return keys;
}

START_TEST(a_node_keeps_its_id_with_a_new_key_and_the_old_key_does_not_fit)
{
    CLEANUP(freep) char *keys = keys_after(2);
    struct id node = id_of(node_keys_identity(keys)), shown;
    CLEANUP(freep) char *pem = issue(keys, node, &node);
    CLEANUP(x509_freep) X509 *certificate = x509_load(pem, NULL);
    ck_assert_int_eq(x509_node_id(certificate, &shown, NULL), 0);
    ck_assert(id_equal(shown, node) && id_equal(id_of(keys), node));
    ck_assert_int_eq(x509_check_pair(pem, keys, NULL), 0);
    ck_assert_int_eq(x509_check_pair(pem, node_keys_identity(keys), NULL), ERR_INVALID);
}
END_TEST

START_TEST(a_delegation_counts_only_for_its_own_node_and_key)
{
    CLEANUP(freep) char *keys = keys_after(1);
    CLEANUP(freep) char *others = keys_after(1);
    struct id node = id_of(keys), shown;
    ck_assert_ptr_null(issue(others, node, &node));

    CLEANUP(freep) char *genuine_pem = issue(keys, node, &node);
    CLEANUP(freep) char *copied_pem = issue(others, node, NULL);
    CLEANUP(x509_freep) X509 *genuine = x509_load(genuine_pem, NULL);
    CLEANUP(x509_freep) X509 *copied = x509_load(copied_pem, NULL);
    ck_assert_int_eq(X509_add_ext(copied, delegation_find(X509_get0_extensions(genuine)), -1), 1);
    ck_assert_int_eq(x509_node_id(copied, &shown, NULL), ERR_UNAUTHENTICATED);
}
END_TEST

START_TEST(after_a_crash_the_key_of_the_certificate_on_disk_is_selected)
{
    CLEANUP(freep) char *before = keys_after(1);
    CLEANUP(freep) char *during = NULL;
    CLEANUP(freep) char *selected = NULL;
    struct id node = id_of(before);
    ck_assert_int_eq(node_keys_extend(before, &during, NULL), 0);
    CLEANUP(freep) char *old_pem = issue(before, node, &node);
    CLEANUP(freep) char *new_pem = issue(during, node, &node);
    ck_assert_int_eq(node_keys_select(during, old_pem, &selected, NULL), 0);
    ck_assert_str_eq(selected, before);
    free(STEAL(selected));
    ck_assert_int_eq(node_keys_select(before, new_pem, &selected, NULL), ERR_INVALID);
    ck_assert_int_eq(node_keys_select(during, new_pem, &selected, NULL), 0);
    ck_assert_uint_eq(strlen(selected), strlen(before));
    ck_assert(x509_check_pair(new_pem, selected, NULL) == 0 && id_equal(id_of(selected), node));
}
END_TEST

START_TEST(a_backup_with_a_new_key_still_endorses_as_its_node)
{
    CLEANUP(freep) char *keys = keys_after(1);
    CLEANUP(buf_done) struct buf bytes = {0};
    const struct id successor = {{7}};
    struct endorsement by;
    ck_assert_int_eq(endorsement_sign(keys, successor, 1, &bytes, NULL), 0);
    ck_assert(endorsement_verify(bytes.data, bytes.len, successor, &by) &&
              id_equal(by.signer, id_of(keys)));
}
END_TEST

UNIT_MAIN("common/crypto/node_keys",
          a_node_keeps_its_id_with_a_new_key_and_the_old_key_does_not_fit,
          a_delegation_counts_only_for_its_own_node_and_key,
          after_a_crash_the_key_of_the_certificate_on_disk_is_selected,
          a_backup_with_a_new_key_still_endorses_as_its_node)
