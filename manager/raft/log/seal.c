/* seal.c - see seal.h. */
#include "manager/raft/log/seal.h"

#include <assert.h>
#include <endian.h>
#include <openssl/evp.h>

#include "common/mem.h"

#define MAGIC        0x31535753u /* "SWS1" */
#define HEADER_BYTES SEAL_HEADER_BYTES
#define TAG_BYTES    16

struct header {
    uint32_t magic;
    uint32_t key_id;
    uint8_t nonce[SEAL_NONCE_BYTES];
    uint8_t kind;
    uint8_t zero[3];
    uint64_t length;
} __attribute__((packed));
_Static_assert(sizeof(struct header) == HEADER_BYTES, "the envelope's header is 32 bytes");

void keyring_init(struct keyring *k, struct id cluster_id)
{
    *k = (struct keyring){.cluster_id = cluster_id};
}

void keyring_done(struct keyring *k)
{
    mem_wipe(k, sizeof(*k));
}

static const struct seal_key *find_key(const struct keyring *k, uint32_t id)
{
    for (size_t i = k->len; i > 0; i--)
        if (k->keys[i - 1].id == id)
            return &k->keys[i - 1];
    return NULL;
}

void keyring_add(struct keyring *k, uint32_t id, const uint8_t bytes[SEAL_KEY_BYTES])
{
    if (find_key(k, id) != NULL)
        return;
    if (k->len == SEAL_KEYS_MAX) {
        size_t drop = k->in_use == 0 ? 1 : 0;
        memmove(k->keys + drop, k->keys + drop + 1, (k->len - drop - 1) * sizeof(k->keys[0]));
        k->len--;
        k->in_use -= drop == 0;
    }
    k->keys[k->len].id = id;
    memcpy(k->keys[k->len].bytes, bytes, SEAL_KEY_BYTES);
    k->len++;
}

bool keyring_has(const struct keyring *k, uint32_t id)
{
    return find_key(k, id) != NULL;
}

size_t keyring_age(const struct keyring *k, const void *p, size_t len)
{
    struct header h = {0};
    memcpy(&h, p, len < sizeof(h) ? len : sizeof(h));
    const struct seal_key *key = find_key(k, le32toh(h.key_id));
    if (key == NULL)
        return SEAL_KEYS_MAX;
    size_t at = (size_t)(key - k->keys);
    return at < k->in_use ? k->in_use - at : 0;
}

bool keyring_use(struct keyring *k, uint32_t id)
{
    const struct seal_key *key = find_key(k, id);
    if (key == NULL)
        return false;
    k->in_use = (size_t)(key - k->keys);
    return true;
}

size_t seal_size(size_t len)
{
    return (HEADER_BYTES + len + TAG_BYTES + 7) / 8 * 8;
}

/* Feeds `len` bytes through a cipher whose calls take int lengths. */
static bool cipher_update(EVP_CIPHER_CTX *c, uint8_t *out, const uint8_t *in, size_t len)
{
    const size_t slice_max = 1u << 30;
    while (len > 0) {
        int n, slice = (int)(len < slice_max ? len : slice_max);
        if (EVP_CipherUpdate(c, out, &n, in, slice) != 1)
            return false;
        out = out != NULL ? out + slice : NULL;
        in += slice;
        len -= (size_t)slice;
    }
    return true;
}

/* Key, nonce, and what is authenticated without being encrypted. */
static EVP_CIPHER_CTX *cipher_begin(const struct keyring *k, const struct seal_key *key,
                                    const struct header *h, int encrypt)
{
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    if (c == NULL ||
        EVP_CipherInit_ex(c, EVP_aes_256_gcm(), NULL, key->bytes, h->nonce, encrypt) != 1 ||
        !cipher_update(c, NULL, k->cluster_id.b, ID_BYTES) ||
        !cipher_update(c, NULL, (const uint8_t *)h, sizeof(*h))) {
        EVP_CIPHER_CTX_free(c);
        return NULL;
    }
    return c;
}

void seal(const struct keyring *k, enum seal_kind kind, const uint8_t nonce[SEAL_NONCE_BYTES],
          const void *p, size_t len, uint8_t *out)
{
    assert(k->in_use < k->len);
    const struct seal_key *key = &k->keys[k->in_use];
    struct header h = {
        .magic = htole32(MAGIC),
        .key_id = htole32(key->id),
        .kind = (uint8_t)kind,
        .length = htole64(len),
    };
    memcpy(h.nonce, nonce, SEAL_NONCE_BYTES);
    memcpy(out, &h, sizeof(h));

    int n;
    EVP_CIPHER_CTX *c = cipher_begin(k, key, &h, 1);
    bool ok =
        c != NULL && cipher_update(c, out + HEADER_BYTES, p, len) &&
        EVP_CipherFinal_ex(c, out + HEADER_BYTES + len, &n) == 1 &&
        EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, out + HEADER_BYTES + len) == 1;
    EVP_CIPHER_CTX_free(c);
    assert(ok); /* AES-GCM over memory cannot fail */
    memset(out + HEADER_BYTES + len + TAG_BYTES, 0,
           seal_size(len) - HEADER_BYTES - len - TAG_BYTES);
}

int unseal(const struct keyring *k, enum seal_kind kind, const void *p, size_t len, uint8_t **ret,
           size_t *ret_len, struct err *e)
{
    struct header h;
    if (len < HEADER_BYTES + TAG_BYTES)
        return err_set(e, ERR_CORRUPT, "encrypted data is %zu bytes, less than the envelope's %d",
                       len, HEADER_BYTES + TAG_BYTES);
    memcpy(&h, p, sizeof(h));
    if (le32toh(h.magic) != MAGIC || h.kind != (uint8_t)kind)
        return err_set(e, ERR_CORRUPT, "not an encrypted %s",
                       kind == SEAL_ENTRY ? "entry" : "snapshot");
    uint64_t plain_len = le64toh(h.length);
    if (plain_len > len - HEADER_BYTES - TAG_BYTES || seal_size(plain_len) != len)
        return err_set(e, ERR_CORRUPT, "encrypted data of %zu bytes claims to hold %llu", len,
                       (unsigned long long)plain_len);
    const struct seal_key *key = find_key(k, le32toh(h.key_id));
    if (key == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "encrypted with data key %u, which this manager does not have",
                       le32toh(h.key_id));

    const uint8_t *text = (const uint8_t *)p + HEADER_BYTES;
    uint8_t tag[TAG_BYTES];
    memcpy(tag, text + plain_len, TAG_BYTES);
    uint8_t *out = xmalloc(plain_len);
    int n;
    EVP_CIPHER_CTX *c = cipher_begin(k, key, &h, 0);
    bool ok = c != NULL && cipher_update(c, out, text, plain_len) &&
              EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1 &&
              EVP_CipherFinal_ex(c, out + plain_len, &n) == 1;
    EVP_CIPHER_CTX_free(c);
    if (!ok) {
        mem_wipe(out, plain_len);
        free(out);
        return err_set(e, ERR_CORRUPT,
                       "encrypted data was modified, or belongs to another cluster");
    }
    *ret = out;
    *ret_len = plain_len;
    return 0;
}
