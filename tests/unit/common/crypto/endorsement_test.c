/* endorsement_test.c - tests common/crypto/endorsement.c */
#include "common/crypto/endorsement.h"

#include "common/crypto/x509.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(an_endorsement_names_its_signer_and_holds_for_one_successor)
{
    const struct id successor = {{7}};
    CLEANUP(freep) char *key = NULL;
    CLEANUP(freep) uint8_t *csr = NULL;
    CLEANUP(buf_done) struct buf bytes = {0};
    size_t csr_len = 0;
    struct id signer;
    struct endorsement found;
    ck_assert_int_eq(x509_key_new(&key, NULL), 0);
    ck_assert_int_eq(x509_csr_new(key, &csr, &csr_len, NULL), 0);
    ck_assert_int_eq(x509_csr_id(csr, csr_len, &signer, NULL), 0);
    ck_assert_int_eq(endorsement_sign(key, successor, 42, &bytes, NULL), 0);

    ck_assert(endorsement_verify(bytes.data, bytes.len, successor, &found));
    ck_assert(id_equal(found.signer, signer) && found.at_ns == 42);
    ck_assert(!endorsement_verify(bytes.data, bytes.len, (struct id){{8}}, &found));
    for (size_t i = 0; i < bytes.len; i++) {
        ck_assert(!endorsement_verify(bytes.data, i, successor, &found));
        bytes.data[i] ^= 0x10;
        ck_assert(!endorsement_verify(bytes.data, bytes.len, successor, &found) ||
                  !id_equal(found.signer, signer));
        bytes.data[i] ^= 0x10;
    }
}
END_TEST

START_TEST(an_endorsement_does_not_hold_against_the_epoch_of_its_own_restore)
{
    const uint64_t epoch = 1800000000;
    const struct endorsement own = {.at_ns = INT64_C(1800000000999999999)};
    const struct endorsement later = {.at_ns = own.at_ns + 1};
    const struct endorsement negative = {.at_ns = -1};
    ck_assert(endorsement_is_after_epoch(&own, 1));
    ck_assert(!endorsement_is_after_epoch(&own, epoch));
    ck_assert(!endorsement_is_after_epoch(&own, epoch + 1));
    ck_assert(endorsement_is_after_epoch(&later, epoch));
    ck_assert(!endorsement_is_after_epoch(&negative, 1));
}
END_TEST

UNIT_MAIN("common/endorsement", an_endorsement_names_its_signer_and_holds_for_one_successor,
          an_endorsement_does_not_hold_against_the_epoch_of_its_own_restore)
