/* parting.h - a manager that is to stop lets another lead first.
 *
 *     leads, beside a healthy voter ─► leadership is handed over ─► another leads ─► parted
 *     does not lead, or is alone   ────────────────────────────────────────────────► parted
 *     PARTING_MS_MAX later, whatever has become of it ─────────────────────────────► parted
 *
 * Just to go would leave the swarm without a leader until the others' election timeouts end; and
 * the order to take over must have left this process before its connections are closed. Meanwhile
 * everything runs on.
 *
 * Lives in the manager, on its loop, from the order to stop until raft is closed. */
#ifndef MANAGER_PARTING_H
#define MANAGER_PARTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/loop.h"
#include "manager/raft/raft_node.h"

#define PARTING_MS_MAX 2000 /* four election timeouts */

struct parting {
    struct timer timer;
    struct raft_node *raft;
    uint64_t self;
    uint64_t until_ms;
    void (*parted)(void *arg);
    void *arg;
};

/* Is there anybody to hand leadership to? Pure. */
bool parting_has_heir(const struct raft_node_server *servers, size_t n, uint64_t self);

/* Borrows raft, which must stay until `parted` has come: once, from the loop. */
void parting_begin(struct parting *p, struct loop *loop, struct raft_node *raft, uint64_t self,
                   void (*parted)(void *arg), void *arg);

#endif
