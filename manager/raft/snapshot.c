/* snapshot.c - snapshots of the store, and how long the log may grow before one is taken.
 *
 * Three steps, as libraft 0.15 calls them: fsm_snapshot() on the loop freezes the store (cheap);
 * fsm_snapshot_async() on a pool thread encodes and seals the frozen view, on data that it owns
 * alone; fsm_snapshot_finalize() on the loop lets everything go, whatever became of it. */
#include <assert.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/mem.h"
#include "manager/raft/raft_node_internal.h"

#define LOG_BYTES_MAX        (64u * 1024 * 1024) /* of entries kept behind a snapshot, in memory too */
#define TRAILING_MIN         256u
#define TRAILING_MAX         8192u
#define FAILED_BACKOFF_MS    10000
#define INSTALL_TIMEOUT_MS   30000u
#define INSTALL_BYTES_PER_MS 10240u /* 10 MB/s: what a slow network still gives */

struct snapshot_job {
    struct frozen *frozen;
    struct keyring keys; /* a copy: the loop may add keys meanwhile */
    uint8_t nonce[SEAL_NONCE_BYTES];
    uint64_t failures_before;
};

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    if (n->job != NULL || n->failed || loop_now_ms(n->loop) < n->next_snapshot_ms)
        return RAFT_BUSY; /* raft asks again at the next entry */
    struct raft_buffer *buf = raft_calloc(1, sizeof(*buf));
    if (buf == NULL)
        return RAFT_NOMEM;
    struct snapshot_job *job = xcalloc(1, sizeof(*job));
    job->frozen = store_freeze(n->store);
    job->keys = n->keys;
    loop_random(n->loop, job->nonce, sizeof(job->nonce));
    job->failures_before = raft_shim_metrics(n->shim).snapshot_failures;
    n->job = job;
    *bufs = buf;
    *n_bufs = 1;
    return 0;
}

static int fsm_snapshot_async(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    struct snapshot_job *job = n->job; /* stays until finalize */
    assert(*n_bufs == 1);
    struct buf plain = {0};
    frozen_encode(job->frozen, &plain);
    size_t len = seal_size(plain.len);
    uint8_t *out = raft_malloc(len);
    if (out != NULL) {
        seal(&job->keys, SEAL_SNAPSHOT, job->nonce, plain.data, plain.len, out);
        (*bufs)[0] = (struct raft_buffer){.base = out, .len = len};
    }
    mem_wipe(plain.data, plain.len);
    buf_done(&plain);
    return out != NULL ? 0 : RAFT_NOMEM;
}

static void set_damaged(struct raft_node *n, bool is_damaged)
{
    if (n->snapshot_is_damaged == is_damaged)
        return;
    n->snapshot_is_damaged = is_damaged;
    log_size_apply(n);
}

static int fsm_snapshot_finalize(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    struct snapshot_job *job = STEAL(n->job);
    size_t len = 0;
    if (*bufs != NULL) {
        len = (*bufs)[0].len;
        raft_free((*bufs)[0].base);
        raft_free(*bufs);
        *bufs = NULL;
        *n_bufs = 0;
    }
    if (job == NULL)
        return 0;
    if (len == 0 || raft_shim_metrics(n->shim).snapshot_failures != job->failures_before) {
        n->next_snapshot_ms = loop_now_ms(n->loop) + FAILED_BACKOFF_MS;
    } else {
        log_info("raft: snapshot at index %" PRIu64 ", %zu bytes", frozen_index(job->frozen), len);
        set_damaged(n, false);
    }
    raft_set_install_snapshot_timeout(&n->raft,
                                      INSTALL_TIMEOUT_MS + (unsigned)(len / INSTALL_BYTES_PER_MS));
    frozen_unref(job->frozen);
    keyring_done(&job->keys);
    free(job);
    /* The entries before it are gone, and lie in holes between what stays. One ms. */
    (void)malloc_trim(0);
    return 0;
}

/* From raft_start() with our own snapshot, or later with a leader's. */
static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    struct raft_node *n = fsm->data;
    struct err e = {0};
    uint8_t *plain = NULL;
    size_t len = 0;
    int rv = unseal(&n->keys, SEAL_SNAPSHOT, buf->base, buf->len, &plain, &len, &e);
    if (rv == 0)
        rv = store_restore(n->store, plain, len, &e);
    if (rv < 0) {
        n->restore_error = e;
        if (n->started)
            raft_node_fail(n, "snapshot from the leader: %s", e.msg);
        free(plain);
        return RAFT_CORRUPT;
    }
    mem_wipe(plain, len);
    free(plain);
    raft_free(buf->base);
    return 0;
}

/* The store in memory is intact, so a new snapshot repairs the damage. libraft takes one only after
 * an entry: another barrier is the cheapest. */
bool snapshot_check(void *arg, const struct raft_snapshot *snapshot)
{
    struct raft_node *n = arg;
    CLEANUP(freep) uint8_t *plain = NULL;
    size_t len = 0;
    if (snapshot != NULL && unseal(&n->keys, SEAL_SNAPSHOT, snapshot->bufs[0].base,
                                   snapshot->bufs[0].len, &plain, &len, NULL) == 0) {
        mem_wipe(plain, len);
        return true;
    }
    if (!n->snapshot_is_damaged) {
        log_error("raft: the newest snapshot on disk is damaged -> not sent, and replaced by a new "
                  "one; check this host's disk");
        set_damaged(n, true);
        n->barrier_term = 0;
        defer_call(&n->look);
    }
    return false;
}

void snapshot_init(struct raft_node *n)
{
    n->fsm.snapshot = fsm_snapshot;
    n->fsm.snapshot_async = fsm_snapshot_async;
    n->fsm.snapshot_finalize = fsm_snapshot_finalize;
    n->fsm.restore = fsm_restore;
}

/* libraft compacts by number of entries; we bound bytes. Entries of a busy leader are large (group
 * commit), those of an idle one small, so the number follows the mean. */
void log_size_note(struct raft_node *n, size_t entry_bytes)
{
    if (n->mean_entry_bytes == 0)
        n->mean_entry_bytes = entry_bytes;
    n->mean_entry_bytes = (n->mean_entry_bytes * 63 + entry_bytes) / 64 + 1;
    if (++n->entries_seen % 64 == 0)
        log_size_apply(n);
}

void log_size_apply(struct raft_node *n)
{
    unsigned keep = TRAILING_MAX;
    if (n->fixed_threshold != 0)
        keep = n->fixed_threshold;
    else if (n->mean_entry_bytes > 0 && LOG_BYTES_MAX / 2 / n->mean_entry_bytes < TRAILING_MAX)
        keep = (unsigned)(LOG_BYTES_MAX / 2 / n->mean_entry_bytes);
    if (n->fixed_threshold == 0 && keep < TRAILING_MIN)
        keep = TRAILING_MIN;
    raft_set_snapshot_threshold(&n->raft, n->snapshot_is_damaged ? 1 : keep);
    raft_set_snapshot_trailing(&n->raft,
                               keep); /* at least as many: the older snapshot stays usable */
}
