/* compaction.c - measures the log, decides when a snapshot is due and how many entries stay before
 * it, and returns the freed memory to the kernel after a burst. See compaction.h. */
#include "manager/raft/compaction.h"

#include <malloc.h>

#include "common/mem.h"
#include "manager/raft/raft_node_internal.h"
#include "manager/raft/shim/shim_message.h"

#define BUSY_BYTES        (UINT64_C(32) << 20) /* a small state gets a snapshot after so much, */
#define BUSY_ENTRIES      8192u                /* or after so many */
#define ENTRY_BYTES       128u                 /* libraft's and malloc's bookkeeping for one */
#define TASK_BYTES        64u                  /* in a snapshot */
#define BURST_BYTES       (1u << 20)           /* quiet: this takes longer than QUIET_MS */
#define QUIET_MS          UINT64_C(1500)
#define CAUGHT_UP_ENTRIES (COMPACTION_TRAILING_BYTES / RAFT_NODE_ENTRY_BYTES)

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

bool compaction_is_due(const struct log_size *size, bool is_quiet)
{
    if (is_quiet &&
        size->trailing_bytes + size->bytes >= larger(COMPACTION_QUIET_BYTES, size->state_bytes / 5))
        return true;
    return size->bytes >= 2 * size->state_bytes &&
           (size->bytes >= BUSY_BYTES || size->entries >= BUSY_ENTRIES);
}

static uint64_t bytes_at(const struct raft_log *log, raft_index index)
{
    return shim_log_entry(log, index)->buf.len + ENTRY_BYTES;
}

static bool has_old_key(const struct raft_node *n, raft_index index)
{
    const struct raft_entry *entry = shim_log_entry(&n->raft.log, index);
    return entry->type == RAFT_COMMAND &&
           keyring_age(&n->keys, entry->buf.base, entry->buf.len) > COMPACTION_KEY_AGE_MAX;
}

/* The first change after the snapshot has the oldest key. */
static bool needs_old_key(const struct raft_node *n)
{
    const struct raft_log *log = &n->raft.log;
    for (raft_index i = larger(log->snapshot.last_index, log->offset) + 1;
         i <= n->raft.last_applied; i++)
        if (shim_log_entry(log, i)->type == RAFT_COMMAND)
            return has_old_key(n, i);
    return false;
}

/* Counts each applied entry once, and all again after a snapshot. */
static const struct log_size *measure(struct raft_node *n)
{
    struct compaction *c = &n->compaction;
    const struct raft_log *log = &n->raft.log;
    if (c->snapshot_index != log->snapshot.last_index || c->counted < log->offset) {
        c->snapshot_index = log->snapshot.last_index;
        c->counted = log->offset;
        c->size = (struct log_size){0};
    }
    while (c->counted < n->raft.last_applied) {
        uint64_t bytes = bytes_at(log, ++c->counted);
        if (c->counted <= c->snapshot_index) {
            c->size.trailing_bytes += bytes;
        } else {
            c->size.bytes += bytes;
            c->size.entries++;
        }
    }
    c->size.state_bytes = larger(n->snapshot_bytes, store_task_count(n->store) * TASK_BYTES);
    return &c->size;
}

static bool is_quiet(const struct raft_node *n)
{
    return loop_now_ms(n->loop) >= n->compaction.busy_at_ms + QUIET_MS;
}

bool compaction_wants_snapshot(struct raft_node *n)
{
    if (n->fixed_threshold != 0)
        return true; /* libraft has counted */
    const struct log_size *size = measure(n);
    if (compaction_is_due(size, false) || needs_old_key(n))
        return true;
    return is_quiet(n) && compaction_is_due(size, true) &&
           members_oldest_needed(n) + CAUGHT_UP_ENTRIES >= n->raft.last_applied;
}

unsigned compaction_trailing(const struct raft_node *n, raft_index snapshot_index)
{
    const struct raft_log *log = &n->raft.log;
    if (n->fixed_threshold != 0)
        return n->fixed_threshold;
    raft_index needed = members_oldest_needed(n);
    /* For a follower that needs more, the snapshot is cheaper. */
    uint64_t bytes_max = larger(BUSY_BYTES, n->compaction.size.state_bytes), bytes = 0;
    unsigned keep = 1; /* 0 would tell libraft to drop the whole log */
    for (raft_index i = snapshot_index; i > log->offset; i--) {
        unsigned count = (unsigned)(snapshot_index - i + 1);
        bytes += bytes_at(log, i);
        bool is_recent = bytes <= COMPACTION_TRAILING_BYTES && count <= BUSY_ENTRIES;
        if (has_old_key(n, i) || (!is_recent && (i < needed || bytes > bytes_max)))
            break;
        if (is_recent || i == needed)
            keep = count;
    }
    return keep;
}

void compaction_note_applied(struct raft_node *n, size_t bytes)
{
    struct compaction *c = &n->compaction;
    c->burst_bytes += bytes;
    if (c->burst_bytes < BURST_BYTES)
        return;
    c->burst_bytes = 0;
    c->busy_at_ms = loop_now_ms(n->loop);
    c->had_burst = true;
    timer_start(&c->quiet_timer, 2 * QUIET_MS); /* by then the followers are quiet too */
}

static int run_trim(struct raft_io_async_work *req)
{
    (void)req;
    (void)malloc_trim(0); /* only says whether there was anything to return */
    return 0;
}

static void on_trimmed(struct raft_io_async_work *req, int status)
{
    (void)status; /* it cannot fail */
    CONTAINER_OF(req, struct compaction, trim)->is_trimming = false;
}

/* Under load the holes in the heap are reused, and returning them would only cost page faults. */
void compaction_trim(struct raft_node *n)
{
    struct compaction *c = &n->compaction;
    if (n->closing || n->failed || c->is_trimming)
        return;
    if (!is_quiet(n)) {
        timer_start(&c->quiet_timer, 2 * QUIET_MS);
        return;
    }
    c->trim.work = run_trim;
    c->is_trimming = n->raft.io->async_work(n->raft.io, &c->trim, on_trimmed) == 0;
}

/* libraft offers a snapshot only after an entry, so the leader gives all managers one. */
static void on_quiet(struct timer *t)
{
    struct raft_node *n = CONTAINER_OF(t, struct raft_node, compaction.quiet_timer);
    bool is_long = n->fixed_threshold == 0 && compaction_is_due(measure(n), true);
    if (raft_node_is_leader(n)) {
        if (n->compaction.had_burst || (is_long && compaction_wants_snapshot(n)))
            raft_node_append_barrier(n);
        if (is_long)
            timer_start(t, 2 * QUIET_MS); /* the snapshot may have to wait for a follower */
    }
    n->compaction.had_burst = false;
    compaction_trim(n);
}

void compaction_init(struct raft_node *n)
{
    timer_init(&n->compaction.quiet_timer, n->loop, on_quiet);
}

void compaction_stop(struct raft_node *n)
{
    timer_stop(&n->compaction.quiet_timer);
}
