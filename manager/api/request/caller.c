/* caller.c - see caller.h. */
#include "manager/api/request/caller.h"

#include <string.h>

#include "common/api/api_version.h"
#include "common/mem.h"
#include "common/text/hex.h"
#include "manager/api/request/request.h"

const ClientCertificate *caller_with_key(const Cluster *c, const uint8_t key[X509_DIGEST_BYTES])
{
    for (size_t i = 0; i < c->n_clients; i++) {
        const ProtobufCBinaryData *k = &c->clients[i]->key_digest;
        if (k->len == X509_DIGEST_BYTES && memcmp(k->data, key, k->len) == 0)
            return c->clients[i];
    }
    return NULL;
}

/* The one whose key swarmd names; NULL if it names none, or none of ours. */
static const ClientCertificate *client_of(const struct request *q)
{
    const char *text = http_header_get(&q->http->headers, API_CLIENT_HEADER);
    uint8_t key[X509_DIGEST_BYTES] = {0};
    size_t n;
    return hex_parse(text, key, sizeof(key), &n)
               ? caller_with_key(store_cluster(q->api->store), key)
               : NULL;
}

char *caller_name(const struct request *q)
{
    const ClientCertificate *client = client_of(q);
    const char *caller = http_header_get(&q->http->headers, API_CALLER_HEADER);
    if (client != NULL)
        return xstrdup(client->name);
    return caller != NULL ? xstrndup(caller, strcspn(caller, " ")) : xstrdup("somebody");
}

bool caller_admit(struct request *q)
{
    const ClientCertificate *client = client_of(q);
    struct err e;
    if (http_header_get(&q->http->headers, API_CLIENT_HEADER) == NULL)
        q->role = ROLE_ADMIN;
    else if (client != NULL && loop_wall_ns(q->api->loop) <= client->not_after_ns)
        q->role = role_named(client->role);
    else
        q->role = ROLE_NONE;
    if (q->role != ROLE_NONE)
        return true;
    err_set(&e, ERR_DENIED, "this client certificate was revoked or has expired");
    reply_error(q, &e);
    return false;
}
