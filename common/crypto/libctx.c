/* libctx.c - see libctx.h. The context's one provider forwards to OpenSSL's default provider, and
 * leaves rows out of three of its tables (provider-base(7), OSSL_PROVIDER_query_operation(3)). */
#include "common/crypto/libctx.h"

#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <stdbool.h>
#include <string.h>

#include "common/mem.h"

#define FIRST_VERSION_WITH_DECODER_CACHE 0x30200000UL
#define PROVIDER_NAME                    "swarm"

/* OpenSSL passes a provider's functions nothing of ours. Written once, by create(). */
static struct {
    CRYPTO_ONCE once;
    OSSL_LIB_CTX *libctx;
    EVP_KEYMGMT *ec; /* keeps `source` loaded */
    const OSSL_PROVIDER *source;
    OSSL_ALGORITHM *key_types, *decoders, *encoders;
} shared = {.once = CRYPTO_ONCE_STATIC_INIT};

/* A row's names are separated by colons, the usual one first. */
static bool is_named(const OSSL_ALGORITHM *row, const char *name)
{
    return strcspn(row->algorithm_names, ":") == strlen(name) &&
           strncmp(row->algorithm_names, name, strlen(name)) == 0;
}

static bool is_needed(int operation, const OSSL_ALGORITHM *row)
{
    const char *properties = row->property_definition;
    if (operation == OSSL_OP_KEYMGMT)
        return is_named(row, "EC") || is_named(row, "RSA") || is_named(row, "X25519");
    if (is_named(row, "DER"))
        return strstr(properties, "input=pem") != NULL;
    return (is_named(row, "EC") || is_named(row, "RSA")) &&
           (strstr(properties, "structure=SubjectPublicKeyInfo") != NULL ||
            strstr(properties, "structure=PrivateKeyInfo") != NULL);
}

static OSSL_ALGORITHM *needed_rows(int operation)
{
    int no_cache = 0;
    size_t n = 0;
    OSSL_ALGORITHM *rows = xcalloc(1, sizeof(*rows));
    for (const OSSL_ALGORITHM *row =
             OSSL_PROVIDER_query_operation(shared.source, operation, &no_cache);
         row != NULL && row->algorithm_names != NULL; row++) {
        if (!is_needed(operation, row))
            continue;
        rows = xreallocarray(rows, n + 2, sizeof(*rows));
        rows[n++] = *row;
        rows[n] = (OSSL_ALGORITHM){0};
    }
    return rows;
}

static const OSSL_ALGORITHM *on_query(void *provider_ctx, int operation, int *no_cache)
{
    (void)provider_ctx;
    const OSSL_ALGORITHM *all = OSSL_PROVIDER_query_operation(shared.source, operation, no_cache);
    if (operation == OSSL_OP_KEYMGMT)
        return shared.key_types;
    if (operation == OSSL_OP_DECODER)
        return shared.decoders;
    return operation == OSSL_OP_ENCODER ? shared.encoders : all;
}

/* TLS learns of the key exchange groups this way. */
static int on_capabilities(void *provider_ctx, const char *capability, OSSL_CALLBACK *cb, void *arg)
{
    (void)provider_ctx;
    return OSSL_PROVIDER_get_capabilities(shared.source, capability, cb, arg);
}

static int on_init(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core,
                   const OSSL_DISPATCH **ret_functions, void **ret_provider_ctx)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))on_query},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))on_capabilities},
        {0, NULL}};
    (void)handle, (void)core;
    *ret_functions = functions;
    *ret_provider_ctx = OSSL_PROVIDER_get0_provider_ctx(shared.source);
    return 1;
}

static bool find_default_provider(void)
{
    shared.ec = EVP_KEYMGMT_fetch(NULL, "EC", NULL);
    if (shared.ec == NULL || EVP_default_properties_is_fips_enabled(NULL) != 0)
        return false;
    shared.source = EVP_KEYMGMT_get0_provider(shared.ec);
    return strcmp(OSSL_PROVIDER_get0_name(shared.source), "default") == 0;
}

/* Whatever fails here leaves the default context, which is only slower. */
static void create(void)
{
    if (OpenSSL_version_num() >= FIRST_VERSION_WITH_DECODER_CACHE || !find_default_provider()) {
        ERR_clear_error();
        return;
    }
    shared.key_types = needed_rows(OSSL_OP_KEYMGMT);
    shared.decoders = needed_rows(OSSL_OP_DECODER);
    shared.encoders = needed_rows(OSSL_OP_ENCODER);
    OSSL_LIB_CTX *libctx = OSSL_LIB_CTX_new();
    if (libctx != NULL && OSSL_PROVIDER_add_builtin(libctx, PROVIDER_NAME, on_init) == 1 &&
        OSSL_PROVIDER_load(libctx, PROVIDER_NAME) != NULL)
        shared.libctx = STEAL(libctx);
    OSSL_LIB_CTX_free(libctx);
    ERR_clear_error();
}

OSSL_LIB_CTX *libctx_internal(void)
{
    return CRYPTO_THREAD_run_once(&shared.once, create) == 1 ? shared.libctx : NULL;
}
