/* clients.h - who may use the API from afar: the list in the Cluster, and the certificates for it.
 *
 * A client is its key. The list names the key's digest, a role and an end; the certificate only
 * gets its holder through a TLS handshake. So a role cannot be forged with the root's key, and
 * revoking is taking a line off the list.
 *
 * swarmd ends TLS and judges the route (agent/api/access/rights.h). It names the key in
 * API_CLIENT_HEADER, and the leader looks it up once more: what is revoked changes nothing from
 * that moment on. */
#ifndef MANAGER_API_CLIENTS_H
#define MANAGER_API_CLIENTS_H

#include <stdbool.h>

struct api;
struct request;

#define CLIENTS_MAX 256

/* Sets q->role; false after answering that the client is none (any more). */
bool clients_admit(struct request *q);

/* Who asks, for people: the name of a client certificate, "uid=0", or an address. The caller's. */
char *clients_who(const struct request *q);

/* From now on those who wait in clients_watch() are woken by a change; until store_unwatch(). */
void clients_follow(struct api *a);

/* Handlers. */
void clients_create(struct request *q);
void clients_list(struct request *q);
void clients_revoke(struct request *q);
/* For swarmd: the list and the root. With `after`, a version, it answers when there is another one,
 * or after API_ACCESS_WAIT_MS; with `request` and `name`s, at once, and with a server's
 * certificate. */
void clients_watch(struct request *q);

#endif
