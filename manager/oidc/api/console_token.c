/* console_token.c - see console_token.h. */
#include "manager/oidc/api/console_token.h"

#include <strings.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/text/wildcard.h"
#include "proto/oidc/id_token.h"

/* The client that a token was issued to: in OIDC Core, in RFC 9068, at Okta and at Entra. */
static const char *const client_claims[] = {"azp", "client_id", "cid", "appid", NULL};
/* GitLab signs for people and for pipelines, and a pipeline chooses its audience. */
static const char *const project_claims[] = {"project_id", "project_path", "namespace_id",
                                             "namespace_path", NULL};
/* Access tokens have scopes, and logout tokens have events. */
static const char *const other_kinds_claims[] = {"scope", "scp", "events", NULL};

/* A pattern that the console matches too, such as "*", names no other client. */
static bool names_client(const OidcClaim *claim, const char *client, const char *console)
{
    for (size_t i = 0; i < claim->n_patterns; i++) {
        const char *p = claim->patterns[i];
        if (wildcard_matches(p, strlen(p), client, strlen(client)) &&
            !wildcard_matches(p, strlen(p), console, strlen(console)))
            return true;
    }
    return false;
}

static bool names_holder(const OidcRule *rule, const struct id_token *t)
{
    for (size_t i = 0; i < rule->n_claims; i++)
        if ((strv_has(client_claims, rule->claims[i]->name) &&
             names_client(rule->claims[i], id_token_claim(t, rule->claims[i]->name),
                          rule->audience)) ||
            strv_has(project_claims, rule->claims[i]->name))
            return true;
    return false;
}

static bool has_any(const struct id_token *t, const char *const *claims)
{
    while (*claims != NULL && json_object_get(t->claims, *claims) == NULL)
        claims++;
    return *claims != NULL;
}

static bool is_absent_or(const json_t *object, const char *key, const char *value)
{
    return json_object_get(object, key) == NULL ||
           strcasecmp(json_str_exact(object, key), value) == 0;
}

/* RFC 9068 has a token's type in the header, Keycloak in the claim typ, Cognito in token_use. */
static bool is_persons_id_token(const struct id_token *t)
{
    return is_absent_or(t->header, "typ", "JWT") && is_absent_or(t->claims, "typ", "ID") &&
           is_absent_or(t->claims, "token_use", "id") && !has_any(t, other_kinds_claims) &&
           !has_any(t, project_claims);
}

static int refuse(const char *why, struct err *e)
{
    return err_set(e, ERR_DENIED,
                   "the token's audience is the console, but %s: sign in at the console, or give "
                   "a pipeline a rule with another audience",
                   why);
}

static int check_client(const OidcRule *rule, const struct id_token *t, const char *claim,
                        struct err *e)
{
    if (json_object_get(t->claims, claim) == NULL ||
        strcmp(id_token_claim(t, claim), rule->audience) == 0)
        return 0;
    return refuse("it was issued to another client", e);
}

int console_token_check(const OidcRule *rule, const struct id_token *t, struct err *e)
{
    if (names_holder(rule, t))
        return 0;
    for (const char *const *claim = client_claims; *claim != NULL; claim++)
        if (check_client(rule, t, *claim, e) < 0)
            return ERR_DENIED;
    if (json_array_size(json_object_get(t->claims, "aud")) > 1 && !has_any(t, client_claims))
        return refuse("it has other audiences too, and no claim azp", e);
    return is_persons_id_token(t) ? 0 : refuse("it is not a person's ID token", e);
}

int console_token_check_redeemed(const OidcRule *rule, const struct id_token *t, struct err *e)
{
    return check_client(rule, t, "azp", e);
}
