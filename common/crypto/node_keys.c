/* node_keys.c - see node_keys.h. */
#include "common/crypto/node_keys.h"

#include <string.h>

#include "common/crypto/x509.h"
#include "common/mem.h"

/* NULL: `key` is the last. */
static const char *next_key(const char *key)
{
    const char *end = strstr(key, "-----END ");
    return end != NULL ? strstr(end, "-----BEGIN ") : NULL;
}

/* Without a formatter, which would leave copies of the keys in freed memory. */
static char *join(const char *first, size_t first_len, const char *rest)
{
    size_t rest_len = strlen(rest);
    char *text = xmalloc(first_len + rest_len + 1);
    memcpy(mempcpy(text, first, first_len), rest, rest_len + 1);
    return text;
}

const char *node_keys_identity(const char *keys_pem)
{
    const char *key = keys_pem;
    while (next_key(key) != NULL)
        key = next_key(key);
    return key;
}

int node_keys_extend(const char *keys_pem, char **ret_pem, struct err *e)
{
    char *fresh = NULL;
    int rv = x509_key_new(&fresh, e);
    if (rv == 0)
        *ret_pem = join(fresh, strlen(fresh), keys_pem);
    x509_wipe_free(fresh);
    return rv;
}

int node_keys_select(const char *keys_pem, const char *certificate_pem, char **ret_pem,
                     struct err *e)
{
    const char *key = keys_pem;
    while (next_key(key) != NULL && x509_check_pair(certificate_pem, key, NULL) < 0)
        key = next_key(key);
    if (next_key(key) != NULL) {
        *ret_pem = join(key, (size_t)(next_key(key) - key), node_keys_identity(key));
        return 0;
    }
    int rv = x509_check_pair(certificate_pem, key, e);
    if (rv == 0)
        *ret_pem = xstrdup(key);
    return rv;
}
