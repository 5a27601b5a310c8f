/* raft_node_internal.h - what the files of one raft node share: raft_node.c (state machine,
 * leadership), ticks.c, batch.c (group commit), snapshot.c, members.c (configuration). Nobody else
 * includes it, but the simulator, which watches from inside. */
#ifndef MANAGER_RAFT_RAFT_NODE_INTERNAL_H
#define MANAGER_RAFT_RAFT_NODE_INTERNAL_H

#include <raft.h>

#include "common/list.h"
#include "common/loop.h"
#include "common/map.h"
#include "manager/raft/membership.h"
#include "manager/raft/raft_node.h"
#include "manager/raft/shim/raft_shim.h"
#include "manager/raft/ticks.h"
#include "manager/store/store.h"

struct batch;
struct snapshot_job;

struct raft_node {
    struct raft raft; /* must not move */
    struct raft_fsm fsm;
    struct raft_shim *shim;
    struct loop *loop;
    struct store *store;
    const struct raft_node_ops *ops;
    void *arg;
    struct keyring keys;
    unsigned election_timeout_ms, heartbeat_ms;
    bool started, closing, failed;
    struct timer tick_timer; /* ticks.c */
    uint64_t tick_due_ms;
    bool tick_hears; /* it came late, and gives what waits in the sockets a moment */
    int tick_state;  /* for which, and in which term, it was set */
    raft_term tick_term;
    struct err restore_error;

    /* leadership */
    struct defer look;
    bool is_leader;
    uint64_t leads_since_ms;
    raft_term barrier_term; /* for which a barrier was sent */
    raft_term ready_term;   /* for which it came back */
    size_t barriers_in_flight;
    char *refusal;           /* the disk's reason not to take proposals, or NULL */
    uint64_t handed_over_ms; /* when leadership was last given away because of it; 0: never */

    /* batch.c */
    struct proposer proposer;
    struct list open; /* proposals that wait */
    size_t open_n, open_bytes;
    struct list in_flight; /* batches */
    size_t n_in_flight;
    struct list finished; /* proposals whose callbacks are due */
    struct list readers;  /* who waits for the next barrier */
    struct list readers_in_flight;
    bool reading;
    struct raft_barrier read_barrier;
    struct defer advance, deliver;

    /* snapshot.c */
    struct snapshot_job *job;
    unsigned fixed_threshold;
    uint64_t entries_seen;
    uint64_t mean_entry_bytes;
    bool snapshot_is_damaged;  /* the next one is due at once */
    uint64_t next_snapshot_ms; /* back-off after a failed one */

    /* members.c */
    struct timer member_timer;
    struct map peers; /* raft id -> struct peer */
    bool changing, transferring, looks_idly;
    struct raft_change change;     /* libraft may look at these long after their callbacks: */
    struct raft_transfer transfer; /* so they live as long as the node */
    struct member_step step;
    const char *last_why;

    void (*closed)(void *arg);
    void *closed_arg;
    struct defer finish_close;
};

/* Disk and memory may disagree: the end, in words. */
void raft_node_fail(struct raft_node *n, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* libraft's error as ours. */
int raft_node_error(const struct raft_node *n, int rv, const char *what, struct err *e);

/* batch.c */
void batches_init(struct raft_node *n);
void batches_done(struct raft_node *n);
void batches_advance(struct raft_node *n);
void batches_fail_open(struct raft_node *n, int code);
void batches_deliver(struct raft_node *n);
/* From inside apply: if the entry at `index` is a batch of ours, these are its verdicts. */
void batches_note_verdicts(struct raft_node *n, raft_index index, const struct verdicts *v);

/* snapshot.c */
void snapshot_init(struct raft_node *n);
bool snapshot_check(void *arg, const struct raft_snapshot *snapshot);
void log_size_note(struct raft_node *n, size_t entry_bytes);
void log_size_apply(struct raft_node *n);

/* members.c */
void members_init(struct raft_node *n);
void members_done(struct raft_node *n);
/* Something was committed: perhaps a node that is to become a manager. */
void members_look_soon(struct raft_node *n);
void members_on_heard(void *arg, raft_id from, const struct raft_message *message);
void transfer_to(struct raft_node *n, raft_id id);

#endif
