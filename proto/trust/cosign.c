/* cosign.c - see cosign.h. Keys are matched exactly, not by json_get(): a signed document must
 * have one meaning. */
#include "proto/trust/cosign.h"

#include "common/api/trust_api.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "proto/message.h"
#include "proto/trust/repository.h"

#define SIMPLE_SIGNING_TYPE  "application/vnd.dev.cosign.simplesigning.v1+json"
#define SIGNATURE_ANNOTATION "dev.cosignproject.cosign/signature"
#define BUNDLE_TYPE_PREFIX   "application/vnd.dev.sigstore.bundle"
#define EMPTY_TYPE           "application/vnd.oci.empty.v1+json"
#define PREDICATE_ANNOTATION "dev.sigstore.bundle.predicateType"
#define STATEMENT_TYPE       "application/vnd.in-toto+json"
#define SIGNATURE_PREDICATE  "https://sigstore.dev/cosign/sign/v1"

#define SIGNATURE_BYTES_MAX     1024 /* RSA with 8192 bits */
#define ENVELOPE_SIGNATURES_MAX 4

/* "" if it is absent or no string. */
static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static bool is_bundle_type(const char *type)
{
    return strncmp(type, BUNDLE_TYPE_PREFIX, strlen(BUNDLE_TYPE_PREFIX)) == 0;
}

const char *cosign_layer_signature(const json_t *layer)
{
    if (strcmp(text_of(layer, "mediaType"), SIMPLE_SIGNING_TYPE) != 0)
        return NULL;
    return text_of(json_object_get(layer, "annotations"), SIGNATURE_ANNOTATION);
}

/* Under the fallback tag cosign 3.0 lists its bundles with the type of their empty config. */
bool cosign_may_be_signature(const json_t *referrer)
{
    const char *type = text_of(referrer, "artifactType");
    const char *predicate = text_of(json_object_get(referrer, "annotations"), PREDICATE_ANNOTATION);
    return (type[0] == '\0' || is_bundle_type(type) || strcmp(type, EMPTY_TYPE) == 0) &&
           (predicate[0] == '\0' || strcmp(predicate, SIGNATURE_PREDICATE) == 0);
}

bool cosign_layer_is_bundle(const json_t *layer)
{
    return is_bundle_type(text_of(layer, "mediaType"));
}

/* ---- collecting signatures ---- */

static int add(SignedImage *image, ImageSignature__Format format, const void *payload, size_t n,
               const char *signature, const char *found_in, struct err *e)
{
    size_t len = 0;
    CLEANUP(freep) uint8_t *bytes = base64_decode(signature, &len);
    if (bytes == NULL || len == 0 || len > SIGNATURE_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the signature is not base64 of 1 to %d bytes",
                       SIGNATURE_BYTES_MAX);
    if (n == 0 || n > TRUST_PAYLOAD_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the signed payload is empty or larger than %u KiB",
                       TRUST_PAYLOAD_BYTES_MAX >> 10);
    ImageSignature *s = xmalloc(sizeof(*s));
    image_signature__init(s);
    s->format = format;
    s->payload = (ProtobufCBinaryData){n, xmemdup(payload, n)};
    s->signature = (ProtobufCBinaryData){len, STEAL(bytes)};
    field_set(&s->found_in, found_in);
    image->signatures =
        xreallocarray(image->signatures, image->n_signatures + 1, sizeof(*image->signatures));
    image->signatures[image->n_signatures++] = s;
    return 0;
}

int cosign_add_simple(SignedImage *image, const void *payload, size_t n, const char *signature,
                      const char *found_in, struct err *e)
{
    return add(image, IMAGE_SIGNATURE__FORMAT__SIMPLE_SIGNING, payload, n, signature, found_in, e);
}

static bool is_signature_statement(const json_t *statement)
{
    return strcmp(text_of(statement, "predicateType"), SIGNATURE_PREDICATE) == 0;
}

int cosign_add_bundle(SignedImage *image, const void *bundle, size_t n, const char *found_in,
                      struct err *e)
{
    CLEANUP(json_decrefp) json_t *j = json_parse(bundle, n, NULL);
    if (!is_bundle_type(text_of(j, "mediaType")))
        return err_set(e, ERR_INVALID, "not a Sigstore bundle");
    const json_t *envelope = json_object_get(j, "dsseEnvelope");
    if (strcmp(text_of(envelope, "payloadType"), STATEMENT_TYPE) != 0)
        return 0;
    size_t len = 0;
    CLEANUP(freep) uint8_t *payload = base64_decode(text_of(envelope, "payload"), &len);
    if (payload == NULL)
        return err_set(e, ERR_INVALID, "the bundle's payload is not base64");
    CLEANUP(json_decrefp) json_t *statement = json_parse((const char *)payload, len, NULL);
    if (!is_signature_statement(statement))
        return 0;
    const json_t *signatures = json_object_get(envelope, "signatures");
    for (size_t i = 0; i < json_array_size(signatures) && i < ENVELOPE_SIGNATURES_MAX; i++)
        if (add(image, IMAGE_SIGNATURE__FORMAT__DSSE, payload, len,
                text_of(json_array_get(signatures, i), "sig"), found_in, e) < 0)
            return e->code;
    return 0;
}

/* ---- what a signature covers ---- */

void cosign_signed_bytes(const ImageSignature *s, struct buf *out)
{
    if (s->format == IMAGE_SIGNATURE__FORMAT__DSSE) /* its pre-authentication encoding */
        buf_addf(out, "DSSEv1 %zu %s %zu ", strlen(STATEMENT_TYPE), STATEMENT_TYPE, s->payload.len);
    buf_add(out, s->payload.data, s->payload.len);
}

static int read_simple_claim(const json_t *payload, struct cosign_claim *ret, struct err *e)
{
    const json_t *critical = json_object_get(payload, "critical");
    if (strcmp(text_of(critical, "type"), TRUST_PAYLOAD_TYPE) != 0)
        return err_set(e, ERR_INVALID, "the payload is not a " TRUST_PAYLOAD_TYPE);
    ret->digest = xstrdup(text_of(json_object_get(critical, "image"), "docker-manifest-digest"));
    ret->repository =
        repository_of(text_of(json_object_get(critical, "identity"), "docker-reference"));
    return 0;
}

static int read_statement_claim(const json_t *statement, const char *found_in,
                                struct cosign_claim *ret, struct err *e)
{
    const json_t *subjects = json_object_get(statement, "subject");
    if (!is_signature_statement(statement) || json_array_size(subjects) != 1)
        return err_set(e, ERR_INVALID, "the statement is not the signature of one image");
    const json_t *subject = json_array_get(subjects, 0);
    const char *name = text_of(json_object_get(subject, "annotations"), "repository");
    if (name[0] == '\0')
        name = text_of(subject, "name");
    ret->digest = xasprintf("sha256:%s", text_of(json_object_get(subject, "digest"), "sha256"));
    ret->repository = name[0] != '\0' ? repository_of(name) : xstrdup(found_in);
    return 0;
}

int cosign_read_claim(const ImageSignature *s, struct cosign_claim *ret, struct err *e)
{
    *ret = (struct cosign_claim){0};
    CLEANUP(json_decrefp)
    json_t *j =
        s->payload.len > 0 ? json_parse((const char *)s->payload.data, s->payload.len, NULL) : NULL;
    int rv = s->format == IMAGE_SIGNATURE__FORMAT__DSSE
                 ? read_statement_claim(j, s->found_in, ret, e)
                 : read_simple_claim(j, ret, e);
    if (rv == 0 && ret->repository == NULL) {
        cosign_claim_done(ret);
        return err_set(e, ERR_INVALID, "the payload names no valid repository");
    }
    return rv;
}

void cosign_claim_done(struct cosign_claim *c)
{
    free(STEAL(c->digest));
    free(STEAL(c->repository));
}
