/* auth.h - the credentials that one endpoint has asked for, and which URLs get them.
 *
 * A registry may send a request elsewhere, by a redirect or with an upload location. Such a server
 * gets no credentials, and its challenges are ignored. The exception is a registry that has moved
 * as a whole: as with Docker, the server that its /v2/ redirects to counts as the registry. */
#ifndef AGENT_SWARM_IMAGE_AUTH_H
#define AGENT_SWARM_IMAGE_AUTH_H

#include "agent/swarm-image/registry/challenge.h"
#include "agent/swarm-image/registry/http.h"

struct auth {
    const struct job *job;
    const struct endpoint *endpoint;
    char *token;            /* bearer, once asked for */
    bool basic;             /* basic credentials were asked for */
    char *moved_to;         /* where /v2/ leads; NULL until that matters */
    char *identity_token;   /* what the token server gave a login in place of its password */
    const char *mount_from; /* the job's, unless the token server refuses that scope */
};

/* Borrows `job` and `ep`. */
void auth_init(struct auth *a, const struct job *job, const struct endpoint *ep);
void auth_done(struct auth *a);

/* Adds the credentials to a request that has begun, if its URL gets them. True if it did. */
bool auth_apply(const struct auth *a, const struct http_call *call);

/* Reacts to a 401 from `url`. Blocks. 1: repeat the request. 0: the refusal stands, and `e` is
 * untouched. Negative: there is no token, and *ret_failure says whether to try again. */
int auth_answer(struct auth *a, const struct challenge *c, const char *url, bool had_credentials,
                struct failure *ret_failure, struct err *e);

/* Reacts to a 403 or 404 for a request without credentials: a registry that hides its repositories
 * sends its challenge at /v2/ only. Asks there once, if the job has a login. As auth_answer(). */
int auth_discover(struct auth *a, struct failure *ret_failure, struct err *e);

/* True if the header line is WWW-Authenticate. Of several, `c` keeps the first for a token. */
bool auth_read_challenge(const char *line, size_t n, struct challenge *c);

#endif
