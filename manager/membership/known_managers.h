/* known_managers.h - who the managers are, as far as this manager can know without a leader.
 *
 * After a start the store holds only the last snapshot, which may be years old, and it cannot
 * advance before raft has accepted a peer. A new manager's store replays the past, in which today's
 * managers were workers. So there are two sources, and the newer one decides:
 *
 *     the store       as of store_index()
 *     swarmd's list   as of ManagerMaterial.peers_index; the leader sends it at every change
 *
 * A node that became a manager after both is accepted if a manager in them has endorsed it since
 * (common/crypto/endorsement.h). A removed manager is in neither, and its endorsements are older.
 *
 * Leaders before version 0.3 do not date their lists. Such a list counts while the store may lag.
 *
 * Pure. The simulator decides its connections with these functions too. */
#ifndef MANAGER_MEMBERSHIP_KNOWN_MANAGERS_H
#define MANAGER_MEMBERSHIP_KNOWN_MANAGERS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/crypto/endorsement.h"
#include "common/err.h"
#include "common/id.h"
#include "manager/raft/raft_node.h"
#include "proto/node.pb-c.h"

struct known_managers {
    const struct store *store;
    const ManagerMaterial *list;
    uint64_t leader; /* raft id of the leader, if this manager hears from it or is it; else 0 */
    size_t n_servers;
    struct raft_node_server servers[RAFT_NODE_SERVERS_MAX]; /* the log's last configuration */
};

/* Borrows `store` and `list`. Valid until the loop turns. */
struct known_managers known_managers_now(const struct store *store, const ManagerMaterial *list,
                                         const struct raft_node *raft);

bool known_managers_list_is_newer(const struct known_managers *k);
/* The index of the newer source; 0 if that is a list without a date. */
uint64_t known_managers_index(const struct known_managers *k);

/* 0 if `node` is a manager and, unless `raft_id` is 0, may be that raft server. ERR_DENIED says why
 * not. `chain` is that of its certificate, or NULL. */
int known_managers_check(const struct known_managers *k, struct id node, uint64_t raft_id,
                         const struct endorsement_chain *chain, struct err *e);

/* Where that raft server listens; "" if neither source knows. Borrowed from the sources. */
const char *known_managers_addr(const struct known_managers *k, uint64_t raft_id);

#endif
