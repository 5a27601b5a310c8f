/* clients.h - who may use the API from afar: the list in the Cluster, and the certificates for it.
 *
 * A client is its key. The list names the key's digest, a role and an end; the certificate only
 * gets its holder through a TLS handshake. So a role cannot be forged with the root's key, and
 * revoking is taking a line off the list. request/caller.h applies it to requests. */
#ifndef MANAGER_API_CLIENTS_H
#define MANAGER_API_CLIENTS_H

#include <stdbool.h>

#include "manager/api/request/request.h"

#define CLIENTS_MAX 256

/* From now on those who wait in clients_watch() are woken by a change; until store_unwatch(). */
void clients_follow(struct api *a);

/* ERR_INVALID if it is no name for a `kind`: "client" or "token". */
int clients_check_name(const char *kind, const char *s, struct err *e);
/* Takes `next`, the present cluster with other clients or tokens. The handler runs again if the
 * cluster has changed meanwhile. */
void clients_propose(struct request *q, Cluster *next, void (*done)(struct request *q));
/* Removes the client at `index` from a copy of the cluster. */
void clients_remove(Cluster *next, size_t index);

/* Handlers. */
request_handler clients_create;
request_handler clients_list;
request_handler clients_revoke;
/* For swarmd: the list and the root. With `after`, a version, it answers when there is another one,
 * or after API_ACCESS_WAIT_MS; with `request` and `name`s, the answer has a server's
 * certificate. The tokens are left out if `known` is the present version. Each `used` names a
 * token that swarmd has accepted since it last asked. */
request_handler clients_watch;

#endif
