/* start.h - what swarmd's start order means: who we are, which keys, and how raft begins.
 *
 * Pure preparation, before anything runs: manager.c acts on it. */
#ifndef MANAGER_START_H
#define MANAGER_START_H

#include "common/err.h"
#include "common/id.h"
#include "manager/raft/log/seal.h"
#include "proto/control.pb-c.h"

struct loop;

/* Everything a manager needs to begin, on the heap of the struct. */
struct start {
    ManagerStart__Mode mode;
    bool discard_damaged_log;
    struct id node_id, cluster_id;
    uint64_t raft_id, epoch;
    struct keyring keys;
    char *certificate_pem, *key_pem, *root_pem; /* key_pem is NULL in INIT until swarmd sends it */
    char *listen_host;
    uint16_t listen_port;
    char *advertise_addr;
    char *state_dir, *backup_dir, *api_socket;
    ManagerMaterial *material; /* the peers we know before the store does */
    /* INIT only: what the first change puts into the store */
    Cluster *cluster;
    Node *node;
    Resource *ingress; /* the network for published ports */
};

/* Checks the order and, in INIT, makes the cluster: ids, root, tokens, data key, first certificate.
 * ERR_INVALID says what is missing. */
int start_prepare(struct start *s, struct loop *loop, const ManagerStart *order, struct err *e);
void start_done(struct start *s); /* wipes */

/* That node among the managers that the start order lists; NULL if it is not. Borrowed. */
const Manager *start_peer(const struct start *s, struct id node);

/* What swarmd is answered: who this is, the certificate (INIT), the material to keep. Packed, on
 * the heap; wipe it. With the lock of `cluster` (may be NULL), so that the keys of a new or forced
 * swarm are locked as it says from their first moment on a disk. */
uint8_t *start_reply(const struct start *s, const Cluster *cluster, size_t *ret_len);

/* Exchanges the list of peers for the newer one in `news`, if that has any. */
void start_take_peers(struct start *s, ManagerMaterial *news);

#endif
