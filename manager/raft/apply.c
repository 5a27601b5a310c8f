/* apply.c - applies committed entries to the store, a bounded amount in each turn of the loop.
 *
 * libraft hands over all that is committed in one call: after a restart or an election that is the
 * whole log. So its `last_applied` only says what was handed over. What does not fit into a turn is
 * the backlog, which is read from libraft's log later:
 *
 *     log.offset           applied         apply_until
 *         |---- in the store ----|-- backlog --|
 *
 * While there is a backlog no snapshot is taken, so its entries stay in the log, and a new leader
 * does not begin to serve. A serving leader's backlog is at most its batches in flight. */
#include <inttypes.h>

#include "common/mem.h"
#include "manager/raft/raft_node_internal.h"
#include "manager/raft/shim/shim_message.h"

/* The last entry may go beyond these. A leader's watchers make its entries dearer, and a follower
 * must apply at least as fast as it receives. */
#define LEADER_TURN_BYTES   ((size_t)64 * 1024)
#define FOLLOWER_TURN_BYTES ((size_t)RAFT_NODE_ENTRY_BYTES)
#define ENTRY_BYTES         1024u /* added to each entry's length */
#define SHORT_BACKLOG       8     /* entries */
#define LONG_BACKLOG        128

static void apply_entry(struct raft_node *n, raft_index index, const struct raft_buffer *buf)
{
    struct err e = {0};
    uint8_t *plain = NULL;
    size_t len;
    struct verdicts verdicts = {0};
    if (unseal(&n->keys, SEAL_ENTRY, buf->base, buf->len, &plain, &len, &e) < 0 ||
        store_apply(n->store, index, plain, len, &verdicts, &e) < 0)
        raft_node_fail(n, "entry %" PRIu64 ": %s", (uint64_t)index, e.msg);
    else
        batches_note_verdicts(n, index, &verdicts);
    verdicts_done(&verdicts);
    free(plain);
}

bool apply_is_behind(const struct raft_node *n)
{
    return n->restore != NULL || n->applied < n->apply_until;
}

/* Below the log's offset, a leader's snapshot has replaced the backlog and is not loaded yet. */
static bool can_apply(const struct raft_node *n)
{
    return !n->failed && n->restore == NULL && n->applied < n->apply_until &&
           n->applied >= n->raft.log.offset;
}

static void apply_next(struct raft_node *n)
{
    const struct raft_entry *entry = shim_log_entry(&n->raft.log, n->applied + 1);
    n->turn_bytes += entry->buf.len + ENTRY_BYTES;
    defer_call(&n->apply_turn);
    if (entry->type == RAFT_COMMAND) {
        n->apply_entry(n, n->applied + 1, &entry->buf);
        compaction_note_applied(n, entry->buf.len);
    }
    n->applied++;
}

static void apply_all(struct raft_node *n)
{
    while (can_apply(n))
        apply_next(n);
}

/* See snapshot.c. A new leader does not wait for that: the swarm waits for it. */
static bool waits_for_encoder(const struct raft_node *n)
{
    return n->frozen != NULL && n->raft.state != RAFT_LEADER &&
           shim_log_entry(&n->raft.log, n->applied + 1)->buf.len > 2 * RAFT_NODE_SMALL_BYTES;
}

static void apply_some(struct raft_node *n)
{
    size_t bytes_max = n->is_leader ? LEADER_TURN_BYTES : FOLLOWER_TURN_BYTES;
    while (can_apply(n) && n->turn_bytes < bytes_max && !waits_for_encoder(n))
        apply_next(n);
}

/* Backpressure: a follower that falls ever further behind applies two entries for each new one,
 * and so acknowledges more slowly. The leader's window bounds how many are new in one turn. */
static void catch_up(struct raft_node *n)
{
    for (int i = 0; i < 2 && n->is_catching_up && n->raft.state == RAFT_FOLLOWER; i++)
        if (can_apply(n) && !waits_for_encoder(n))
            apply_next(n);
}

/* Always returns 0: a failure would only stop libraft silently. */
static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
    struct raft_node *n = fsm->data;
    (void)buf; /* it is in the log */
    *result = NULL;
    if (!apply_is_behind(n))
        n->applied = n->raft.last_applied;
    n->apply_until = n->raft.last_applied + 1; /* libraft 0.15 counts up after this call */
    if (!n->started) {
        apply_all(n);
        return 0;
    }
    catch_up(n);
    apply_some(n);
    apply_resume(n);
    return 0;
}

/* Deferred calls are the last of a turn: what was applied when messages came counts too. */
static void on_turn(struct defer *d)
{
    struct raft_node *n = CONTAINER_OF(d, struct raft_node, apply_turn);
    if (!n->closing && apply_is_behind(n)) {
        apply_some(n);
        if (!apply_is_behind(n))
            defer_call(&n->look);
        else if (can_apply(n) && !waits_for_encoder(n))
            defer_call(d);
    }
    raft_index backlog = n->apply_until > n->applied ? n->apply_until - n->applied : 0;
    n->is_catching_up = backlog > (n->is_catching_up ? SHORT_BACKLOG / 2 : LONG_BACKLOG);
    n->turn_bytes = 0;
}

void apply_resume(struct raft_node *n)
{
    if (apply_is_behind(n))
        defer_call(&n->apply_turn);
}

bool apply_finish_if_short(struct raft_node *n)
{
    if (can_apply(n) && n->apply_until - n->applied <= SHORT_BACKLOG) {
        apply_all(n);
        defer_call(&n->look);
    }
    return !n->failed && !apply_is_behind(n);
}

uint64_t raft_node_applied(const struct raft_node *n)
{
    if (n->restore != NULL)
        return store_index(n->store);
    return apply_is_behind(n) ? n->applied : n->raft.last_applied;
}

void apply_init(struct raft_node *n)
{
    n->fsm.apply = fsm_apply;
    n->apply_entry = apply_entry;
    defer_init(&n->apply_turn, n->loop, on_turn);
}

void apply_done(struct raft_node *n)
{
    defer_cancel(&n->apply_turn);
}
