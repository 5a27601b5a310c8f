/* credentials.h - the registry logins and the secrets that come with a request.
 *
 * X-Registry-Config is Docker's: base64url of a JSON object from a registry's address to its login.
 * X-Build-Secrets is ours: base64url of a JSON object from a secret's ID to its content in base64.
 * Secrets too large for a header are sent as the same text at the start of the body, before the
 * tar; X-Build-Secrets-Length then has its length. */
#ifndef AGENT_SWARM_BUILD_CLASSIC_CREDENTIALS_H
#define AGENT_SWARM_BUILD_CLASSIC_CREDENTIALS_H

#include <jansson.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

struct build_query;
struct http_fields;

#define CLASSIC_SECRETS_BYTES_MAX (16u << 20) /* encoded */

struct classic_credentials {
    json_t *logins, *secrets; /* NULL: none */
    struct buf from_body;
    size_t body_bytes_left; /* that are secrets */
};

/* `c` starts zeroed, and needs classic_credentials_done() after a failure too. */
int classic_credentials_read(struct classic_credentials *c, const struct http_fields *headers,
                             struct err *e);
/* Takes what is secrets from the next `*n` bytes of the body, and leaves `*p` and `*n` the rest. */
int classic_credentials_feed(struct classic_credentials *c, const uint8_t **p, size_t *n,
                             struct err *e);
void classic_credentials_done(struct classic_credentials *c);

void classic_answer_secret(const struct classic_credentials *c, struct build_query *q,
                           const char *id);
void classic_answer_login(const struct classic_credentials *c, struct build_query *q,
                          const char *registry);

#endif
