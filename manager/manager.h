/* manager.h - one manager of the swarm: raft, the store, and on the leader the modules that decide.
 *
 *     control ──start──► manager ─► keyring, transport, raft_disk, raft_node ─► store
 *                           ├─► gate (2377): joins · dispatcher · raft transport · API from peers
 *                           ├─► api (unix socket, from swarmd)
 *                           └─► leader: the modules that decide (leader.h)
 *
 * The files beside it and leader/ assemble the parts; the modules include the store and nothing of
 * each other. The modules of the leader are made when leadership is gained and closed when it is
 * lost; everything else lives as long as the process.
 *
 * The certificates, keys and addresses come from swarmd through control.h. All on one loop. */
#ifndef MANAGER_MANAGER_H
#define MANAGER_MANAGER_H

#include "common/err.h"

struct loop;
struct manager;

/* `control_fd`: our end of swarmd's socketpair; taken. The manager waits on it for its orders. */
struct manager *manager_new(struct loop *loop, int control_fd);

/* Hands leadership over and waits for who takes it (parting.h), closes everything, calls `closed`
 * once from the loop; then manager_free(). */
void manager_close(struct manager *m, void (*closed)(void *arg), void *arg);
void manager_free(struct manager *m);

/* Called from the loop when there is reason to stop: swarmd has asked us to (`failed` NULL), or we
 * cannot start. manager_close() is to be called then. */
void manager_on_stop(struct manager *m, void (*stop)(void *arg, const struct err *failed),
                     void *arg);

#endif
