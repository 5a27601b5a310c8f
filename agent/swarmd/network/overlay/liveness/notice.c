/* notice.c - see notice.h. */
#include "agent/swarmd/network/overlay/liveness/notice.h"

#include <assert.h>
#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <string.h>

#include "common/log.h"

#define NONCE_AT        (1 + ID_BYTES)
#define BODY_AT         (NONCE_AT + sizeof(uint64_t))
#define SIGNATURE_BYTES 32

static void sign(const uint8_t *bytes, size_t n, uint64_t key, uint8_t ret[SIGNATURE_BYTES])
{
    key = htole64(key);
    if (HMAC(EVP_sha256(), &key, sizeof(key), bytes, n, ret, NULL) == NULL)
        fail_stop("OpenSSL has no HMAC-SHA256");
}

size_t notice_write(const struct notice *m, uint64_t key, uint8_t ret[NOTICE_BYTES_MAX])
{
    size_t n = BODY_AT + m->n_body;
    assert(m->n_body <= NOTICE_BODY_MAX);
    ret[0] = (uint8_t)m->type;
    memcpy(ret + 1, m->node.b, ID_BYTES);
    memcpy(ret + NONCE_AT, &m->nonce, sizeof(m->nonce));
    if (m->n_body > 0)
        memcpy(ret + BODY_AT, m->body, m->n_body);
    if (m->type != NOTICE_STATUS)
        return n;
    sign(ret, n, key, ret + n);
    return n + SIGNATURE_BYTES;
}

bool notice_read(const uint8_t *bytes, size_t n, struct notice *ret)
{
    if (n == 0 || bytes[0] < NOTICE_ECHO || bytes[0] > NOTICE_STATUS)
        return false;
    size_t overhead = BODY_AT + (bytes[0] == NOTICE_STATUS ? SIGNATURE_BYTES : 0);
    if (n < overhead || n - overhead > NOTICE_BODY_MAX)
        return false;
    *ret = (struct notice){.type = bytes[0], .body = bytes + BODY_AT, .n_body = n - overhead};
    memcpy(ret->node.b, bytes + 1, ID_BYTES);
    memcpy(&ret->nonce, bytes + NONCE_AT, sizeof(ret->nonce));
    return true;
}

bool notice_is_signed(const struct notice *m, uint64_t key)
{
    uint8_t expected[SIGNATURE_BYTES];
    assert(m->type == NOTICE_STATUS);
    sign(m->body - BODY_AT, BODY_AT + m->n_body, key, expected);
    return key != 0 && CRYPTO_memcmp(expected, m->body + m->n_body, sizeof(expected)) == 0;
}
