/* connections.h - the gate's RPC connections, after their handshake: those of nodes, of
 * unauthenticated peers that want to join, and of peers that are refused. Enforces the limits in
 * gate.h on them, and passes their calls on through `struct gate_ops`. */
#ifndef MANAGER_GATE_CONNECTIONS_H
#define MANAGER_GATE_CONNECTIONS_H

#include "common/buf.h"
#include "common/list.h"
#include "common/loop.h"
#include "common/net/read_budget.h"
#include "common/net/throttle.h"
#include "common/net/turnstile.h"
#include "manager/gate/gate.h"
#include "manager/gate/guests.h"
#include "manager/store/store.h"

struct connections {
    struct loop *loop;
    struct store *store;
    const struct gate_ops *ops;
    void *arg;
    struct store_watcher watcher;
    struct list nodes, strangers; /* struct peer; the refused are among the strangers */
    struct list leaving;          /* nodes that gate_send_away() has yet to tell */
    size_t n_nodes, n_strangers;
    struct turnstile stranger_places;
    struct read_budget reads; /* of nodes and strangers; never raft's */
    struct buf last_note;     /* for those who are leaving */
    struct defer send_away;
    struct gate_numbers numbers;
    struct guests guests;
    uint64_t root_step;               /* RootCa.step, as last seen */
    unsigned hurry;                   /* 1 but in tests */
    struct throttle dropped, crowded; /* log lines that callers cause */
    bool closing;
    void (*on_gone)(struct connections *cs);
};

/* Borrows its arguments. `on_gone` is called each time a connection has ended. */
void connections_init(struct connections *cs, struct loop *loop, struct store *store,
                      const struct gate_ops *ops, void *arg,
                      void (*on_gone)(struct connections *cs));
/* None may be left. */
void connections_done(struct connections *cs);
bool connections_are_gone(const struct connections *cs);

/* These three take `s`. With `refusal` the peer's call gets that error; without, it may join. */
void connections_take_stranger(struct connections *cs, struct stream *s, const struct err *refusal);
void connections_take_node(struct connections *cs, struct stream *s, struct id node);
void connections_drop(struct connections *cs, struct stream *s, const char *why);

/* See gate_send_away(). */
void connections_send_away(struct connections *cs, const void *p, size_t n);
/* Ends each when what is queued for it is sent. */
void connections_close(struct connections *cs);

#endif
