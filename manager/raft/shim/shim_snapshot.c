/* shim_snapshot.c - a snapshot that is read for a follower is checked before it is sent: the
 * follower would replace its log with it, and only then find that it does not decrypt. */
#include "common/mem.h"
#include "manager/raft/shim/shim_state.h"

struct pending_get {
    struct raft_io_snapshot_get req;
    struct raft_shim *shim;
    struct raft_io_snapshot_get *raft_req;
    raft_io_snapshot_get_cb raft_cb;
};

/* It is the send that fails, not the read: only then does libraft try again before its timeout. */
static void on_read(struct raft_io_snapshot_get *req, struct raft_snapshot *snapshot, int status)
{
    CLEANUP(freep) struct pending_get *get = CONTAINER_OF(req, struct pending_get, req);
    struct raft_shim *s = get->shim;
    bool is_checked = s->options.check_snapshot != NULL && !s->closing && status != RAFT_CANCELED;
    s->withholds_snapshot =
        is_checked && !s->options.check_snapshot(s->options.arg, status == 0 ? snapshot : NULL);
    get->raft_cb(get->raft_req, snapshot, status);
    s->withholds_snapshot = false;
}

int shim_read_snapshot(struct raft_shim *s, struct raft_io_snapshot_get *req,
                       raft_io_snapshot_get_cb cb)
{
    struct pending_get *get = xmalloc(sizeof(*get));
    *get = (struct pending_get){.shim = s, .raft_req = req, .raft_cb = cb};
    int rv = s->inner->snapshot_get(s->inner, &get->req, on_read);
    if (rv != 0)
        free(get);
    return rv;
}
