/* console_token.h - which tokens count for a rule that signs people in to the console. Pure.
 *
 * The audience alone does not say who holds a token. Keycloak lists every client in which a person
 * has a role, so any application that she signs in to could otherwise act as her here. Pipelines'
 * rules are not checked like this: their tokens are issued to the pipeline's own client. */
#ifndef MANAGER_OIDC_API_CONSOLE_TOKEN_H
#define MANAGER_OIDC_API_CONSOLE_TOKEN_H

#include "common/err.h"
#include "proto/oidc.pb-c.h"

struct id_token;

/* ERR_DENIED unless `t` is a person's ID token, issued to the client that is the rule's audience
 * (OIDC Core, 3.1.3.7). A rule that names a client or a project has chosen its holders itself. */
int console_token_check(const OidcRule *rule, const struct id_token *t, struct err *e);

/* Only the claim azp, for a token that the provider has just returned as the console's ID token. */
int console_token_check_redeemed(const OidcRule *rule, const struct id_token *t, struct err *e);

#endif
