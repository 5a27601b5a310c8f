/* caller.h - who is at the other end of a connection to the API, and with which role. Pure. */
#ifndef AGENT_API_CALLER_H
#define AGENT_API_CALLER_H

#include <jansson.h>
#include <stdbool.h>

#include "common/api/role.h"
#include "common/crypto/x509.h"
#include "common/err.h"

struct caller {
    char who[X509_NAME_BYTES]; /* the name in a certificate; "uid=0"; "anybody" on plain TCP */
    char from[64];             /* "10.0.0.7:4711"; "pid=812" */
    enum role role;
    bool has_certificate; /* then routes.def says what it may; else it may all */
    /* For API_CLIENT_HEADER; "" unless the certificate is the swarm's. */
    char key[2 * X509_DIGEST_BYTES + 1];
};

/* Who holds a certificate whose chain TLS has verified; no role yet. */
void caller_of_certificate(struct caller *c, X509 *certificate, struct x509_facts *ret_facts);

/* Sets the role of who holds a certificate of the swarm's CA. `clients` is the leader's list
 * (manager/api/swarm/clients.h), NULL if we have none that is recent: ERR_UNAVAILABLE. ERR_DENIED
 * for a node's certificate, and for one that was revoked or has ended; the role is ROLE_NONE then.
 */
int caller_judge(struct caller *c, const struct x509_facts *f, const json_t *clients,
                 int64_t now_ns, struct err *e);

/* The same under a CA of the operator's own: whoever it has signed for is an admin, as with
 * dockerd. Not so what a swarm has signed, should its root be given as that CA. */
int caller_judge_foreign(struct caller *c, const struct x509_facts *f, int64_t now_ns,
                         struct err *e);

#endif
