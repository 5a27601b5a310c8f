/* trust.h - this node's check of images against the swarm's image policy.
 *
 * An image is judged by its id, which is the digest of its content, and by the repositories that it
 * was pulled from. The name that it is used under can only add requirements, so `docker tag` gains
 * nothing. Signatures are looked for on this node's disk, then at the leader, then in the registry.
 *
 * The policy and the verified signatures are kept in <data_root>/trust, so both hold after a
 * restart without managers. Lives as long as swarmd, on its loop. */
#ifndef AGENT_TRUST_TRUST_H
#define AGENT_TRUST_TRUST_H

#include <stdbool.h>

#include "common/err.h"

struct trust;

struct trust_subject {
    const char *image_id;  /* of an image in this host's store */
    const char *reference; /* what it was asked for by: a name or an id */
    const char
        *registry_auth; /* as X-Registry-Auth, for the registry of `reference`; may be NULL */
};

/* `rv` is 0, ERR_DENIED with the reason, or ERR_CANCELED when swarmd stops. */
typedef void trust_cb(void *arg, int rv, const struct err *e);

/* False: there is no policy, and trust_check() need not be called. `t` may be NULL. */
bool trust_has_policy(const struct trust *t);

/* May the image be run, mounted or built upon? Copies `subject`. `cb` comes once, from the loop. In
 * warn mode a violation is logged, and the image passes. */
void trust_check(struct trust *t, const struct trust_subject *subject, trust_cb *cb, void *arg);

#endif
