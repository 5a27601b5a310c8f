/* endpoint.h - where to ask for a repository: mirrors first, then the registry itself.
 *
 * Docker's rules. docker.io is https://registry-1.docker.io, and mirrors serve for it alone.
 * Everything is HTTPS with a verified certificate, save for *insecure* registries (those listed,
 * and loopback): there HTTPS unverified, then plain HTTP. A host's certificates are in
 * <host[:port]>/ below each of the job's two directories: *.crt are authorities besides the
 * system's; each *.cert that has a key is a client certificate. */
#ifndef AGENT_SWARM_IMAGE_ENDPOINT_H
#define AGENT_SWARM_IMAGE_ENDPOINT_H

#include <stdbool.h>

#include "agent/swarm-image/job/job.h"
#include "common/buf.h"

struct key_pair {
    struct buf certificate, key; /* PEM */
};

struct endpoint {
    char *base;    /* "https://registry:5000", no '/' behind */
    bool insecure; /* its certificate is not verified, and a login may go over plain HTTP */
    bool is_mirror;
    struct buf authorities; /* PEM, perhaps empty */
    struct key_pair *key_pairs;
    size_t n_key_pairs;
};

/* The endpoints to try, in order. Reads the certificates, thus as root. */
struct endpoint *endpoints_new(const struct job *job, size_t *ret_n);
void endpoints_free(struct endpoint *v, size_t n);

/* Makes a registry insecure if its name resolves to an address in one of the job's ranges. That may
 * add an endpoint, for which `v` has room. Blocks on DNS, so it is called in the sandbox. */
void endpoints_resolve(const struct job *job, struct endpoint *v, size_t *n);

#endif
