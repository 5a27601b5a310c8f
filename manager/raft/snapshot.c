/* snapshot.c - takes snapshots of the store, and checks them before they are sent.
 *
 *     loop   fsm_snapshot()             snapshot_on_encoded()      fsm_snapshot_finalize()
 *            freezes the store          releases the frozen view   frees the bytes
 *     pool           fsm_snapshot_async()            libraft
 *                    encodes, encrypts               writes the file
 *
 * While the store is frozen, changing a task copies its slab of 128. One large entry could copy
 * half the store in a turn, so those wait until the view is released (batch.c, apply.c). */
#include <assert.h>
#include <inttypes.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/mem.h"
#include "manager/raft/raft_node_internal.h"
#include "manager/raft/shim/shim_message.h"
#include "manager/store/snapshot.h"

#define FAILED_BACKOFF_MS    10000
#define INSTALL_TIMEOUT_MS   30000u
#define INSTALL_BYTES_PER_MS 10240u /* 10 MB/s: what a slow network still gives */

struct snapshot_job {
    const struct frozen *frozen; /* until it is encoded */
    uint64_t index;
    size_t expected_bytes;
    struct keyring keys; /* a copy: the loop may add keys meanwhile */
    uint8_t nonce[SEAL_NONCE_BYTES];
    uint64_t failures_before;
};

/* raft_recover() gives its entry term 1, and libraft takes the snapshot with the highest term for
 * the newest. With a snapshot at that entry it would send the previous one, which the log no longer
 * reaches. */
static bool would_sort_before_previous(const struct raft *r)
{
    return shim_log_term(&r->log, r->last_applied) < r->log.snapshot.last_term;
}

static bool may_begin(struct raft_node *n)
{
    if (would_sort_before_previous(&n->raft))
        return false;
    if (n->job != NULL || n->frozen != NULL || loop_now_ms(n->loop) < n->next_snapshot_ms)
        return false;
    if (!n->snapshot_is_damaged && !compaction_wants_snapshot(n))
        return false;
    if (!apply_finish_if_short(n))
        return false;
    n->snapshot_waits = n->n_bulk_in_flight > 0;
    return !n->snapshot_waits;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    n->snapshot_waits = false;
    if (!may_begin(n))
        return RAFT_BUSY; /* raft asks again at the next entry */
    struct raft_buffer *buf = raft_calloc(1, sizeof(*buf));
    if (buf == NULL)
        return RAFT_NOMEM;
    struct snapshot_job *job = xcalloc(1, sizeof(*job));
    n->frozen = store_freeze(n->store);
    job->frozen = n->frozen;
    job->index = frozen_index(n->frozen);
    job->expected_bytes = n->compaction.size.state_bytes;
    job->keys = n->keys;
    loop_random(n->loop, job->nonce, sizeof(job->nonce));
    job->failures_before = raft_shim_metrics(n->shim).snapshot_failures;
    n->job = job;
    *bufs = buf;
    *n_bufs = 1;
    return 0;
}

/* Encodes behind the envelope's header and encrypts in place, so that there is one copy. */
static int fsm_snapshot_async(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    const struct snapshot_job *job = n->job; /* stays until finalize */
    assert(*n_bufs == 1);
    struct buf out = {0};
    (void)buf_reserve(&out, SEAL_OVERHEAD_BYTES + job->expected_bytes);
    out.len = SEAL_HEADER_BYTES;
    frozen_encode(job->frozen, &out);
    size_t len = out.len - SEAL_HEADER_BYTES;
    (void)buf_reserve(&out, SEAL_OVERHEAD_BYTES);
    seal(&job->keys, SEAL_SNAPSHOT, job->nonce, out.data + SEAL_HEADER_BYTES, len, out.data);
    (*bufs)[0] = (struct raft_buffer){.base = out.data, .len = seal_size(len)};
    return 0;
}

static void on_release(struct defer *d)
{
    struct raft_node *n = CONTAINER_OF(d, struct raft_node, release);
    if (!frozen_unref_some(n->frozen)) {
        defer_call(d);
        return;
    }
    n->frozen = NULL;
    apply_resume(n);
    defer_call(&n->advance);
}

static void release_frozen(struct raft_node *n, struct snapshot_job *job)
{
    if (STEAL(job->frozen) != NULL)
        defer_call(&n->release);
}

/* The disk keeps all entries since the previous snapshot, which stays usable if this one is ever
 * damaged. */
unsigned snapshot_on_encoded(void *arg)
{
    struct raft_node *n = arg;
    raft_index index = n->raft.snapshot.pending.index;
    release_frozen(n, n->job);
    unsigned in_memory = compaction_trailing(n, index);
    raft_set_snapshot_trailing(&n->raft, in_memory);
    unsigned since_previous = (unsigned)(index - n->raft.log.snapshot.last_index);
    return n->fixed_threshold == 0 && since_previous > in_memory ? since_previous : in_memory;
}

/* With 1, libraft offers a snapshot after every entry, and compaction.c decides. */
void snapshot_set_threshold(struct raft_node *n)
{
    bool is_fixed = n->fixed_threshold != 0 && !n->snapshot_is_damaged;
    raft_set_snapshot_threshold(&n->raft, is_fixed ? n->fixed_threshold : 1);
}

void snapshot_note_size(struct raft_node *n, size_t bytes)
{
    n->snapshot_bytes = bytes;
    raft_set_install_snapshot_timeout(&n->raft, INSTALL_TIMEOUT_MS +
                                                    (unsigned)(bytes / INSTALL_BYTES_PER_MS));
}

static int fsm_snapshot_finalize(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_node *n = fsm->data;
    struct snapshot_job *job = STEAL(n->job);
    size_t len = 0;
    if (*bufs != NULL) {
        len = (*bufs)[0].len;
        free((*bufs)[0].base);
        raft_free(*bufs);
        *bufs = NULL;
        *n_bufs = 0;
    }
    if (job == NULL)
        return 0;
    if (len == 0 || raft_shim_metrics(n->shim).snapshot_failures != job->failures_before) {
        n->next_snapshot_ms = loop_now_ms(n->loop) + FAILED_BACKOFF_MS;
    } else {
        log_info("raft: snapshot at index %" PRIu64 ", %zu bytes", job->index, len);
        n->snapshot_is_damaged = false;
        snapshot_set_threshold(n);
        snapshot_note_size(n, len);
    }
    release_frozen(n, job);
    keyring_done(&job->keys);
    free(job);
    compaction_trim(n);
    return 0;
}

/* ---------------------------------------------------------------- before one is sent */

struct check {
    struct raft_io_async_work work;
    struct raft_node *node;
    struct raft_shim_read *read;
    const struct raft_buffer *sealed;
    struct keyring keys;
};

static int run_check(struct raft_io_async_work *work)
{
    const struct check *c = CONTAINER_OF(work, struct check, work);
    CLEANUP(freep) uint8_t *plain = NULL;
    size_t len = 0;
    if (unseal(&c->keys, SEAL_SNAPSHOT, c->sealed->base, c->sealed->len, &plain, &len, NULL) < 0)
        return RAFT_CORRUPT;
    mem_wipe(plain, len);
    return 0;
}

/* The store in memory is intact, so a new snapshot repairs the damage. */
static void note_damage(struct raft_node *n)
{
    if (n->snapshot_is_damaged)
        return;
    log_error("raft: the newest snapshot on disk is damaged -> not sent, and replaced by a new "
              "one; check this host's disk");
    n->snapshot_is_damaged = true;
    snapshot_set_threshold(n);
    raft_node_append_barrier(n);
}

static void on_checked(struct raft_io_async_work *work, int status)
{
    CLEANUP(freep) struct check *c = CONTAINER_OF(work, struct check, work);
    keyring_done(&c->keys);
    if (status == RAFT_CORRUPT)
        note_damage(c->node);
    raft_shim_checked(c->read, status == 0);
}

void snapshot_check(void *arg, const struct raft_snapshot *snapshot, struct raft_shim_read *read)
{
    struct raft_node *n = arg;
    struct check *c = xmalloc(sizeof(*c));
    *c = (struct check){.work.work = run_check, .node = n, .read = read, .keys = n->keys};
    int rv = RAFT_CORRUPT;
    if (snapshot != NULL) {
        c->sealed = &snapshot->bufs[0];
        rv = n->raft.io->async_work(n->raft.io, &c->work, on_checked);
    }
    if (rv != 0)
        on_checked(&c->work, rv);
}

void snapshot_init(struct raft_node *n)
{
    n->fsm.snapshot = fsm_snapshot;
    n->fsm.snapshot_async = fsm_snapshot_async;
    n->fsm.snapshot_finalize = fsm_snapshot_finalize;
    defer_init(&n->release, n->loop, on_release);
}

void snapshot_done(struct raft_node *n)
{
    defer_cancel(&n->release);
    frozen_unref(STEAL(n->frozen));
}
