/* raft_node_internal.h - what the files of one raft node share: raft_node.c (life and
 * leadership), ticks.c, failover.c, batch.c (group commit), apply.c, snapshot.c, install.c,
 * compaction.c, members.c (configuration). Nobody else includes it, but tests, which watch from
 * inside. */
#ifndef MANAGER_RAFT_RAFT_NODE_INTERNAL_H
#define MANAGER_RAFT_RAFT_NODE_INTERNAL_H

#include <raft.h>

#include "common/list.h"
#include "common/loop.h"
#include "common/map.h"
#include "manager/raft/compaction.h"
#include "manager/raft/membership.h"
#include "manager/raft/raft_node.h"
#include "manager/raft/shim/raft_shim.h"
#include "manager/raft/ticks.h"
#include "manager/store/store.h"

struct batch;
struct restore;
struct snapshot_job;

struct compaction {
    struct log_size size;
    raft_index snapshot_index, counted; /* `size` is of that snapshot, and up to that entry */
    size_t burst_bytes;
    uint64_t busy_at_ms;
    bool had_burst;
    struct timer quiet_timer;
    struct raft_io_async_work trim;
    bool is_trimming;
};

struct failover {
    struct timer timer; /* the rest counts only while it runs */
    enum { FAILOVER_WAITING, FAILOVER_STANDING } phase;
    raft_id leader; /* the one that is gone */
    raft_term term;
    bool yields; /* to a better candidate */
};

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
    unsigned slow_link_ms;   /* added to the election timeout */
    uint64_t measure_due_ms; /* when the round trip is measured next */
    unsigned tick_waits;     /* times that it has put off a timeout, to read the sockets first */
    int tick_state;          /* for which, and in which term, it was set */
    raft_term tick_term;
    struct err restore_error;

    /* leadership */
    struct defer look;
    bool is_leader;
    raft_id announced_leader; /* by on_new_leader; 0: there has been none since */
    struct failover failover;
    uint64_t leads_since_ms;
    uint64_t had_leader_ms; /* when a leader was last heard, or this one stepped down; 0: never */
    raft_term leader_term;  /* that leader's; at first the term on disk */
    struct raft_gaps gaps;
    raft_term barrier_term;  /* for which a barrier was sent */
    raft_term ready_term;    /* for which it came back */
    char *refusal;           /* the disk's reason not to take proposals, or NULL */
    uint64_t handed_over_ms; /* when leadership was last given away because of it; 0: never */

    /* batch.c */
    struct proposer proposer;
    struct list open; /* proposals that wait */
    size_t open_n, open_bytes;
    struct list in_flight; /* batches */
    size_t n_in_flight, n_bulk_in_flight;
    uint64_t bulk_sent_ms; /* when the last bulk batch was; 0: never */
    struct list finished;  /* proposals whose callbacks are due */
    struct list readers;   /* who waits for the next barrier */
    struct list readers_in_flight;
    bool reading;
    struct raft_barrier read_barrier;
    struct defer advance, deliver;

    /* apply.c */
    raft_index applied, apply_until; /* the backlog lies between them */
    size_t turn_bytes;
    bool is_catching_up;
    struct defer apply_turn;
    void (*apply_entry)(struct raft_node *n, raft_index index, const struct raft_buffer *buf);

    /* install.c */
    struct restore *restore; /* a leader's snapshot that is being loaded */
    struct list discarded;   /* restores that are over, whose old states are being freed */
    struct defer discard;

    /* snapshot.c, compaction.c */
    struct snapshot_job *job;
    struct frozen *frozen; /* being encoded or released */
    struct defer release;
    struct compaction compaction;
    unsigned fixed_threshold;
    size_t snapshot_bytes;     /* of the last one */
    bool snapshot_waits;       /* one is due, and waits for the bulk batches in flight */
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
void raft_node_note_leader(struct raft_node *n, raft_term term); /* it was heard, or is this one */
/* Has the leader append an empty entry soon: libraft takes a snapshot only after an entry. */
void raft_node_append_barrier(struct raft_node *n);

/* failover.c */
void failover_init(struct raft_node *n);
void failover_done(struct raft_node *n);
/* Before libraft sees the request. */
void failover_on_vote_request(struct raft_node *n, const struct raft_request_vote *m);

/* batch.c */
void batches_init(struct raft_node *n);
void batches_done(struct raft_node *n);
void batches_advance(struct raft_node *n);
void batches_fail_open(struct raft_node *n, int code);
void batches_deliver(struct raft_node *n);
/* From inside apply: if the entry at `index` is a batch of ours, these are its verdicts. */
void batches_note_verdicts(struct raft_node *n, raft_index index, const struct verdicts *v);

/* apply.c */
void apply_init(struct raft_node *n);
void apply_done(struct raft_node *n);
/* The store lacks entries that libraft counts as applied. */
bool apply_is_behind(const struct raft_node *n);
/* What the backlog waited for may have happened. */
void apply_resume(struct raft_node *n);
/* Applies a backlog of a few entries at once. True if there is none afterwards. */
bool apply_finish_if_short(struct raft_node *n);

/* snapshot.c */
void snapshot_init(struct raft_node *n);
void snapshot_done(struct raft_node *n);
void snapshot_set_threshold(struct raft_node *n);
void snapshot_note_size(struct raft_node *n, size_t bytes);
/* These two are the shim's callbacks. */
unsigned snapshot_on_encoded(void *arg);
void snapshot_check(void *arg, const struct raft_snapshot *snapshot, struct raft_shim_read *read);

/* install.c */
void install_init(struct raft_node *n);
void install_done(struct raft_node *n);

/* compaction.c */
void compaction_init(struct raft_node *n);
void compaction_stop(struct raft_node *n);
void compaction_note_applied(struct raft_node *n, size_t bytes);
bool compaction_wants_snapshot(struct raft_node *n);
/* How many entries up to a snapshot's index stay in memory. */
unsigned compaction_trailing(const struct raft_node *n, raft_index snapshot_index);
/* Returns free memory to the kernel, on a pool thread, as soon as the log is quiet. */
void compaction_trim(struct raft_node *n);

/* members.c */
void members_init(struct raft_node *n);
void members_done(struct raft_node *n);
/* Something was committed: perhaps a node that is to become a manager. */
void members_look_soon(struct raft_node *n);
void members_on_heard(void *arg, raft_id from, const struct raft_message *message);
/* The oldest entry in memory from which a follower that answered in the last minute would go on.
 * The last applied one if there is none, or if this is not the leader. */
raft_index members_oldest_needed(const struct raft_node *n);
void transfer_to(struct raft_node *n, raft_id id);

#endif
