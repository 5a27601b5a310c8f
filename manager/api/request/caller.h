/* caller.h - who sends a request, and with which role.
 *
 * swarmd checks the role against the route, and names the client's key in API_CLIENT_HEADER. The
 * leader looks the key up again, so a revoked certificate changes nothing from that moment on. */
#ifndef MANAGER_API_REQUEST_CALLER_H
#define MANAGER_API_REQUEST_CALLER_H

#include <stdbool.h>

#include "common/crypto/x509.h"
#include "proto/objects.pb-c.h"

struct request;

/* The client certificate of the swarm that has this key; NULL if there is none. */
const ClientCertificate *caller_with_key(const Cluster *c, const uint8_t key[X509_DIGEST_BYTES]);

/* For people: the name of a client certificate, "uid=0", or an address. The caller frees it. */
char *caller_name(const struct request *q);

/* Sets q->role. Returns false after answering that the certificate was revoked or has expired. */
bool caller_admit(struct request *q);

#endif
