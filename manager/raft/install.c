/* install.c - loads a snapshot into the store: our own at the start, later a leader's.
 *
 * A leader's is already on disk when libraft hands it over. A pool thread builds the new state
 * while this manager goes on answering raft; the entries that follow wait in apply.c's backlog. */
#include "common/mem.h"
#include "manager/raft/raft_node_internal.h"
#include "manager/store/snapshot.h"

struct restore {
    struct raft_io_async_work work;
    struct raft_node *node;
    struct keyring keys; /* a copy: the loop may add keys meanwhile */
    struct raft_buffer sealed;
    struct store *state; /* the one that was loaded; later, the one to be freed */
    struct err error;
    struct list link; /* of n->discarded */
};

static int load_state(struct restore *r)
{
    CLEANUP(freep) uint8_t *plain = NULL;
    size_t len = 0;
    if (unseal(&r->keys, SEAL_SNAPSHOT, r->sealed.base, r->sealed.len, &plain, &len, &r->error) < 0)
        return RAFT_CORRUPT;
    int rv = store_load(plain, len, &r->state, &r->error);
    mem_wipe(plain, len);
    return rv < 0 ? RAFT_CORRUPT : 0;
}

static int run_load(struct raft_io_async_work *work)
{
    struct restore *r = CONTAINER_OF(work, struct restore, work);
    int rv = load_state(r);
    raft_free(r->sealed.base);
    return rv;
}

static void discard(struct restore *r)
{
    keyring_done(&r->keys);
    list_add_tail(&r->node->discarded, &r->link);
    defer_call(&r->node->discard);
}

/* Not on a thread: a frozen view may share objects with the old state. */
static void on_discard(struct defer *d)
{
    struct raft_node *n = CONTAINER_OF(d, struct raft_node, discard);
    struct restore *r = LIST_FIRST(&n->discarded, struct restore, link);
    if (r->state == NULL || store_free_some(r->state)) {
        list_remove(&r->link);
        free(r);
    }
    if (list_empty(&n->discarded))
        compaction_trim(n);
    else
        defer_call(d);
}

static void on_loaded(struct raft_io_async_work *work, int status)
{
    struct restore *r = CONTAINER_OF(work, struct restore, work);
    struct raft_node *n = r->node;
    discard(r);
    if (n->restore != r || n->closing || n->failed)
        return;
    if (status != 0) {
        raft_node_fail(n, "snapshot from the leader: %s", r->error.msg);
        return;
    }
    n->restore = NULL;
    store_exchange(n->store, r->state);
    apply_resume(n);
    defer_call(&n->look);
}

/* Takes `buf` if it returns 0. */
static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    struct raft_node *n = fsm->data;
    struct restore *r = xmalloc(sizeof(*r));
    *r = (struct restore){.work.work = run_load, .node = n, .keys = n->keys, .sealed = *buf};
    snapshot_note_size(n, buf->len);
    if (!n->started) {
        int rv = load_state(r);
        n->restore_error = r->error;
        if (rv == 0) {
            raft_free(buf->base);
            store_exchange(n->store, r->state);
        }
        discard(r);
        return rv;
    }
    n->restore = r; /* an earlier one that still runs is outdated */
    n->applied = n->apply_until = n->raft.log.snapshot.last_index;
    int rv = n->raft.io->async_work(n->raft.io, &r->work, on_loaded);
    if (rv != 0) {
        (void)raft_node_error(n, rv, "cannot start to load it", &r->error);
        on_loaded(&r->work, rv);
    }
    return rv;
}

void install_init(struct raft_node *n)
{
    n->fsm.restore = fsm_restore;
    list_init(&n->discarded);
    defer_init(&n->discard, n->loop, on_discard);
}

void install_done(struct raft_node *n)
{
    defer_cancel(&n->discard);
    LIST_FOR_EACH(r, &n->discarded, struct restore, link) {
        store_free(r->state);
        free(r);
    }
}
