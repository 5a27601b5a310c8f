/* certificate_status.c - see certificate_status.h. */
#include "manager/routes/state/certificate_status.h"

#include <stdio.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/mem.h"
#include "manager/routes/state/certificate_records.h"
#include "manager/routes/state/certificate_times.h"

static void describe(struct certificate_status *status, const HostCertificate *o,
                     const KeyPair *pair, int64_t now_ns)
{
    const char *cause = o->obstacle[0] != '\0' ? o->obstacle : o->problem;
    if (o->source != HOST_CERTIFICATE__SOURCE__ACME)
        cause = "";
    if (pair == NULL) {
        status->state = cause[0] != '\0' ? CERTIFICATE_FAILED : CERTIFICATE_PENDING;
        (void)snprintf(status->problem, sizeof(status->problem), "%s%s",
                       cause[0] != '\0' ? "has no certificate: " : "", cause);
        return;
    }
    status->not_after_ns = pair->not_after_ns;
    status->state = pair->not_after_ns > now_ns ? CERTIFICATE_VALID : CERTIFICATE_EXPIRED;
    if (cause[0] == '\0' && !certificate_expires_soon(pair, now_ns))
        return;
    if (o->wildcard[0] != '\0' && cause[0] != '\0') {
        (void)snprintf(status->problem, sizeof(status->problem),
                       "has the certificate of %s, since it gets none for itself: %s", o->wildcard,
                       cause);
        return;
    }
    CLEANUP(freep)
    char *replace =
        xasprintf("replace it with `swarm certificate set %s FILE`, or remove it", o->own);
    if (o->source == HOST_CERTIFICATE__SOURCE__OWN)
        cause = replace;
    (void)snprintf(status->problem, sizeof(status->problem),
                   "has a certificate that %s %.19sZ and is not renewed: %s",
                   status->state == CERTIFICATE_VALID ? "expires" : "expired",
                   time_rfc3339(pair->not_after_ns).s,
                   cause[0] != '\0' ? cause : "check the managers' clocks");
}

struct certificate_status certificate_status(const struct store *s, const char *host,
                                             int64_t now_ns)
{
    CLEANUP(record_freep) HostCertificate *o = certificate_read(s, host);
    bool is_acme = o->source == HOST_CERTIFICATE__SOURCE__ACME;
    bool is_own = o->source == HOST_CERTIFICATE__SOURCE__OWN;
    CLEANUP(record_freep)
    KeyPair *pair =
        is_acme && o->acme == NULL && o->wildcard[0] == '\0' ? NULL : certificate_presented(s, o);
    struct certificate_status status = {.source = is_acme ? "acme" : is_own ? "own" : "local"};
    describe(&status, o, pair, now_ns);
    const char *cause = o->obstacle[0] != '\0' ? o->obstacle : o->problem;
    if (status.problem[0] == '\0' && o->secret_needs_acme && cause[0] != '\0')
        (void)snprintf(status.problem, sizeof(status.problem),
                       "has a secret that may not hold the certificate %s (see `swarm certificate "
                       "set --secret`), and none can be ordered for it: %s",
                       o->own, cause);
    if (!is_acme && !is_own && o->expired_own[0] != '\0')
        (void)snprintf(status.problem, sizeof(status.problem),
                       "has a certificate of the local CA, because yours has expired: replace it "
                       "with `swarm certificate set %s FILE`, or remove it",
                       o->expired_own);
    if (is_acme && o->obstacle[0] == '\0' && o->node_id.len == 0) {
        CLEANUP(record_freep) AcmeAccount *a = acme_account_read(s);
        status.next_attempt_ns = MAX(certificate_order_ns(o, a, now_ns), now_ns);
    } else if (!is_acme && !is_own && pair != NULL) {
        status.next_attempt_ns = certificate_renewal_ns(pair);
    }
    return status;
}

const char *certificate_state_name(enum certificate_state state)
{
    static const char *const names[] = {"pending", "valid", "failed", "expired", "none"};
    return names[state];
}
