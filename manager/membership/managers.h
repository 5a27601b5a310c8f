/* managers.h - who the managers are, and what one of them must know: as the store has it, for
 * whoever is told (JOIN, WHO_LEADS, and the dispatcher's sessions). */
#ifndef MANAGER_MANAGERS_H
#define MANAGER_MANAGERS_H

#include <stddef.h>

#include "common/id.h"
#include "proto/node.pb-c.h"

struct keys;
struct store;

/* All managers whose address is known; managers_free() them. A demoted one counts until it has left
 * raft: if it is promoted again before that, it gets no new endorsement, so a node that had dropped
 * it and then went offline could never trust it again. */
Manager **managers_list(const struct store *store, size_t *ret_n);
/* A copy of the list that the leader gave this manager. */
Manager **managers_of_material(const ManagerMaterial *m, size_t *ret_n);
void managers_free(Manager **m, size_t n);

/* What a manager process needs beside its certificate, from the store and the data keys: for JOIN,
 * promotion, and when keys have changed. NULL `keys`: it holds none. NULL if the node has no raft
 * id. The caller's to free, with message_wipe_free(). */
ManagerMaterial *managers_material(const struct store *store, struct keys *keys, struct id node);

/* What managers' hosts are to lock their keys with. Borrows from `c`. */
ManagerLock managers_lock(const Cluster *c);

#endif
