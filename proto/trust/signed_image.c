/* signed_image.c - see signed_image.h. */
#include "proto/trust/signed_image.h"

#include <assert.h>
#include <openssl/evp.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/mem.h"
#include "proto/message.h"
#include "proto/trust/cosign.h"
#include "proto/trust/policy.h"
#include "proto/trust/public_key.h"
#include "proto/trust/repository.h"

/* How far a signature gets, in ascending order. */
enum match {
    MATCH_NO_KEY,
    MATCH_NO_CLAIM,
    MATCH_OTHER_DIGEST,
    MATCH_OTHER_REPOSITORY,
    MATCH_INVALID_KEY,
    MATCH_VALID,
};

SignedImage *signed_image_new(const char *digest)
{
    SignedImage *image = xmalloc(sizeof(*image));
    signed_image__init(image);
    field_set(&image->digest, digest);
    return image;
}

bool signed_image_has_id(const SignedImage *image, const char *image_id)
{
    for (size_t i = 0; i < image->n_image_ids; i++)
        if (strcmp(image->image_ids[i], image_id) == 0)
            return true;
    return false;
}

void signed_image_add_id(SignedImage *image, const char *image_id)
{
    if (signed_image_has_id(image, image_id) || image->n_image_ids >= SIGNED_IMAGE_IDS_MAX)
        return;
    image->image_ids =
        xreallocarray(image->image_ids, image->n_image_ids + 1, sizeof(*image->image_ids));
    image->image_ids[image->n_image_ids++] = xstrdup(image_id);
}

static bool same_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static bool add_signature(SignedImage *image, const ImageSignature *s)
{
    for (size_t i = 0; i < image->n_signatures; i++) {
        const ImageSignature *has = image->signatures[i];
        if (has->format == s->format && same_bytes(has->signature, s->signature) &&
            same_bytes(has->payload, s->payload) && strcmp(has->found_in, s->found_in) == 0)
            return false;
    }
    if (image->n_signatures >= SIGNED_IMAGE_SIGNATURES_MAX) {
        message_freep(&image->signatures[0]);
        memmove(image->signatures, image->signatures + 1,
                --image->n_signatures * sizeof(*image->signatures));
    }
    image->signatures =
        xreallocarray(image->signatures, image->n_signatures + 1, sizeof(*image->signatures));
    image->signatures[image->n_signatures++] = message_copy(&s->base);
    return true;
}

bool signed_image_merge(SignedImage *into, const SignedImage *from)
{
    assert(strcmp(into->digest, from->digest) == 0);
    size_t n_ids = into->n_image_ids;
    for (size_t i = 0; i < from->n_image_ids; i++)
        signed_image_add_id(into, from->image_ids[i]);
    bool has_grown = into->n_image_ids > n_ids;
    for (size_t i = 0; i < from->n_signatures; i++)
        has_grown |= add_signature(into, from->signatures[i]);
    return has_grown;
}

/* ---- verifying ---- */

/* Parallel to policy->keys; NULL for those that the rule does not name. */
struct loaded_keys {
    EVP_PKEY **v;
    size_t n;
};

static struct loaded_keys load_keys(const struct signature_demand *d)
{
    struct loaded_keys keys = {xcalloc(d->policy->n_keys + 1, sizeof(*keys.v)), d->policy->n_keys};
    for (size_t i = 0; i < keys.n; i++)
        for (size_t k = 0; k < d->rule->n_keys && keys.v[i] == NULL; k++)
            if (strcmp(d->policy->keys[i]->name, d->rule->keys[k]) == 0)
                keys.v[i] = public_key_load(d->policy->keys[i]->public_key);
    return keys;
}

static void loaded_keys_done(struct loaded_keys *keys)
{
    for (size_t i = 0; i < keys->n; i++)
        EVP_PKEY_free(keys->v[i]);
    free(keys->v);
}

static const TrustKey *signer_of(const ImageSignature *s, const struct signature_demand *d,
                                 const struct loaded_keys *keys)
{
    CLEANUP(buf_done) struct buf message = {0};
    cosign_signed_bytes(s, &message);
    for (size_t i = 0; i < keys->n; i++)
        if (keys->v[i] != NULL &&
            public_key_verifies(keys->v[i], message.data, message.len, s->signature))
            return d->policy->keys[i];
    return NULL;
}

static bool is_for_repository(const char *claimed, const struct signature_demand *d)
{
    for (size_t i = 0; i < d->rule->n_signed_as; i++)
        if (repository_matches(claimed, d->rule->signed_as[i]))
            return true;
    return strcmp(claimed, d->repository) == 0;
}

static enum match judge_key(const TrustKey *key, int64_t now_ns, struct err *why)
{
    enum trust_key_state state = trust_key_state(key, now_ns);
    if (state == TRUST_KEY_VALID)
        return MATCH_VALID;
    CLEANUP(freep) char *fingerprint = public_key_fingerprint(key->public_key);
    CLEANUP(freep)
    char *fate = state == TRUST_KEY_REVOKED
                     ? xstrdup("is revoked")
                     : xasprintf("expired at %.19sZ", time_rfc3339(key->expires_at_ns).s);
    err_set(why, ERR_DENIED, "it is signed by key %s (%.12s), which %s; sign it with a valid key",
            key->name, fingerprint, fate);
    return MATCH_INVALID_KEY;
}

/* The payload is parsed only after a key of the policy has vouched for it. */
static enum match judge(const ImageSignature *s, const char *digest,
                        const struct signature_demand *d, const struct loaded_keys *keys,
                        struct err *why)
{
    CLEANUP(cosign_claim_done) struct cosign_claim claim = {0};
    const TrustKey *key = signer_of(s, d, keys);
    if (key == NULL)
        return MATCH_NO_KEY;
    if (cosign_read_claim(s, &claim, why) < 0) {
        (void)err_wrap(why, "its signature by key %s is unusable", key->name);
        return MATCH_NO_CLAIM;
    }
    if (strcmp(claim.digest, digest) != 0) {
        err_set(why, ERR_DENIED, "its signature by key %s is for another image (%.80s, not %s)",
                key->name, claim.digest, digest);
        return MATCH_OTHER_DIGEST;
    }
    if (!is_for_repository(claim.repository, d)) {
        err_set(why, ERR_DENIED,
                "its signature by key %s is for another repository (%s); sign it under this name, "
                "or add that one to the rule's signed_as",
                key->name, claim.repository);
        return MATCH_OTHER_REPOSITORY;
    }
    return judge_key(key, d->now_ns, why);
}

static void explain_no_key(const SignedImage *image, const TrustRule *rule, struct err *why)
{
    CLEANUP(buf_done) struct buf names = {0};
    for (size_t i = 0; i < rule->n_keys; i++)
        buf_addf(&names, "%s%s", i > 0 ? " or " : "", rule->keys[i]);
    if (image->n_signatures == 0)
        err_set(why, ERR_DENIED, "it is not signed; it needs a signature by key %s",
                buf_str(&names));
    else
        err_set(why, ERR_DENIED,
                "no signature of it verifies with key %s (%zu tried): it was signed by another "
                "key, or the signature was altered",
                buf_str(&names), image->n_signatures);
}

int signed_image_verify(const SignedImage *image, const struct signature_demand *demand,
                        SignedImage **ret_valid, struct err *e)
{
    CLEANUP(loaded_keys_done) struct loaded_keys keys = load_keys(demand);
    CLEANUP(message_freep) SignedImage *valid = signed_image_new(image->digest);
    enum match best = MATCH_NO_KEY;
    struct err reason = {0};
    explain_no_key(image, demand->rule, &reason);
    for (size_t i = 0; i < image->n_signatures; i++) {
        struct err why = {0};
        enum match match = judge(image->signatures[i], image->digest, demand, &keys, &why);
        if (match == MATCH_VALID && ret_valid == NULL)
            return 0;
        if (match == MATCH_VALID)
            (void)add_signature(valid, image->signatures[i]);
        if (match > best) {
            best = match;
            reason = why;
        }
    }
    if (best != MATCH_VALID)
        return err_set(e, ERR_DENIED, "%s", reason.msg);
    for (size_t i = 0; i < image->n_image_ids; i++)
        signed_image_add_id(valid, image->image_ids[i]);
    *ret_valid = STEAL(valid);
    return 0;
}
