/* endpoint.h - where to ask for a repository: mirrors first, then the registry itself.
 *
 * Docker's rules. docker.io is https://registry-1.docker.io, and mirrors serve for it alone.
 * Everything is HTTPS with a verified certificate, save for *insecure* registries (those listed,
 * and loopback): there HTTPS unverified, then plain HTTP. Certificates of one's own lie in
 * <certs_dir>/<host[:port]>/: *.crt are authorities besides the system's, client.cert and
 * client.key are shown to the registry. */
#ifndef AGENT_SWARM_IMAGE_ENDPOINT_H
#define AGENT_SWARM_IMAGE_ENDPOINT_H

#include <stdbool.h>

#include "agent/swarm-image/job/job.h"
#include "common/buf.h"

struct endpoint {
    char *base; /* "https://registry:5000", no '/' behind */
    bool verify;
    bool insecure;    /* plain HTTP and unverified hosts are allowed for it, redirects included */
    bool credentials; /* ours are meant for it: a mirror gets none */
    struct buf authorities, certificate, key; /* PEM, perhaps empty */
};

/* The endpoints to try, in order. Reads the certificates, thus as root. */
struct endpoint *endpoints_new(const struct job *job, size_t *ret_n);
void endpoints_free(struct endpoint *v, size_t n);

/* Pure: does `host` ("10.0.0.7:5000", "localhost") match the list of names and CIDR ranges, or
 * loopback? */
bool endpoint_is_insecure(const char *host, char *const *list);
bool endpoint_is_loopback(const char *host);

#endif
