/* token.h - gets a bearer token for one repository, or for a login (Distribution "token" and
 * "oauth2" specifications). The scope asked for is always our own repository's, whatever the
 * registry's challenge says: a hostile one must not make us fetch a token for something else. */
#ifndef AGENT_SWARM_IMAGE_TOKEN_H
#define AGENT_SWARM_IMAGE_TOKEN_H

#include "agent/swarm-image/registry/challenge.h"
#include "agent/swarm-image/registry/endpoint.h"
#include "agent/swarm-image/registry/retry.h"
#include "common/buf.h"

#define TOKEN_ANSWER_BYTES_MAX ((size_t)256 << 10)

struct token_request {
    const struct job *job;
    const struct endpoint *endpoint;
    const struct challenge *challenge;
    bool with_login;           /* the job's, which has a user name or an identity token */
    const char *mount_from;    /* a second repository to read from, or NULL */
    char **ret_identity_token; /* set if a login gets a refresh token; the caller's as the token */
};

/* Blocks for at most a few stalls. *ret_token is the caller's, to wipe and free. On failure,
 * *ret_failure says whether to try again. */
int token_get(const struct token_request *r, char **ret_token, struct failure *ret_failure,
              struct err *e);

/* The token in a token server's answer, fit for a header line; the caller's as above. Pure. */
int token_read(const struct buf *answer, char **ret_token, struct err *e);

#endif
