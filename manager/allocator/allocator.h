/* allocator.h - gives what must be owned by one alone, then lets tasks go on.
 *
 *     service   a published ingress port that was left to us, from 30000-32767: Service.ports
 *               an address on each network of its tasks that leads to them all: Service.vips
 *     task      an address on each of its networks: NEW -> PENDING; then the scheduler takes it
 *     node      an address on the ingress network, which gets more subnets before it is full
 *     container of a node that calls ATTACH: an address on each network, at once or not at all
 *
 * Nothing is given twice. A task waits in NEW until its service has all it needs and none of its
 * networks is full; its status says what is missing and what helps, and it goes on by itself when
 * there is room again.
 *
 * Lives on the leader only; talks to nothing but the store, asks which ports programs have, and
 * answers the calls that it is handed. */
#ifndef MANAGER_ALLOCATOR_ALLOCATOR_H
#define MANAGER_ALLOCATOR_ALLOCATOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "proto/objects.pb-c.h"

struct allocator;
struct loop;
struct store;

/* Makes an allocator and marks everything that is in the store. Borrows `loop` and `store`, which
 * must outlive it. Cannot fail. */
struct allocator *allocator_new(struct loop *loop, struct store *store);

/* Ports that programs of the nodes have are left to them where we may choose: `each_port` shows
 * them all, whenever it is asked. The store does not know them. */
typedef void (*allocator_each_port)(void *arg,
                                    void (*each)(void *each_arg, PortConfig__Protocol protocol,
                                                 uint32_t port),
                                    void *each_arg);
void allocator_ask_ports(struct allocator *a, allocator_each_port each_port, void *arg);

/* An ATTACH or DETACH (proto/node.proto) of a node that has a session. */
struct allocator_call {
    struct id node;
    uint16_t method;
    void *conn;
    uint64_t id;
    /* Once, perhaps from inside allocator_on_call(); never after allocator_on_closed() or
     * allocator_free(). rv 0: it is committed. Else the errors of attach.h, or raft's. It must not
     * call the allocator. */
    void (*answer)(void *conn, uint64_t id, int rv, const char *why);
};
/* Borrows all for the call, and call->conn until allocator_on_closed(). */
void allocator_on_call(struct allocator *a, const struct allocator_call *call, const uint8_t *p,
                       size_t n);
void allocator_on_closed(struct allocator *a, const void *conn);

/* Stops deciding, at once; NULL is fine. A change in flight may still be applied. Not from inside a
 * store callback. */
void allocator_free(struct allocator *a);

/* How many addresses of a network are in use, of how many that can be. False: there is no such
 * network, or this leader is so new that it does not know yet (some ms). */
bool allocator_network_use(const struct allocator *a, struct id network, uint32_t *ret_used,
                           uint32_t *ret_usable);

#endif
