/* rule_claims.h - which ID tokens an OIDC rule is for, and whether that is too many. Pure. */
#ifndef MANAGER_API_OIDC_RULE_CLAIMS_H
#define MANAGER_API_OIDC_RULE_CLAIMS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/oidc.pb-c.h"

/* Issuer, audience and every claim of the rule. A number or a boolean matches as its JSON text, and
 * an array if one of its items does. */
bool oidc_rule_matches(const OidcRule *rule, const json_t *claims);

/* ERR_INVALID if the rule would match every repository of its issuer. At a public issuer, where
 * anybody can create one, it must name an owner. */
int oidc_rule_check_narrow(const OidcRule *rule, struct err *e);

#endif
