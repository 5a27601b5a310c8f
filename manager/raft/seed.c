/* seed.c - see seed.h. */
#include "manager/raft/seed.h"

#include <assert.h>
#include <raft.h>
#include <raft/uv.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/raft/log/seal.h"
#include "manager/raft/membership.h"
#include "manager/store/store.h"

#define SEED_TERM 1

static void on_put(struct raft_io_snapshot_put *req, int status)
{
    *(int *)req->data = status;
}

static void on_closed(struct raft_io *io)
{
    (void)io; /* the loop ends */
}

/* Returns libraft's error code. */
static int put(struct raft_io *io, uv_loop_t *uv, const struct raft_snapshot *snapshot)
{
    raft_term term = 0;
    raft_id voted_for = 0;
    struct raft_snapshot *found = NULL;
    raft_index start = 0;
    struct raft_entry *entries = NULL;
    size_t n_entries = 0;
    int rv = io->load(io, &term, &voted_for, &found, &start, &entries, &n_entries);
    if (rv != 0)
        return rv;
    assert(found == NULL && n_entries == 0); /* raft_seed() made the directory */
    rv = io->set_term(io, SEED_TERM);
    int status = RAFT_CANCELED;
    struct raft_io_snapshot_put req = {.data = &status};
    if (rv == 0)
        rv = io->snapshot_put(io, 0, &req, snapshot, on_put);
    if (rv != 0)
        return rv;
    (void)uv_run(uv, UV_RUN_DEFAULT); /* until on_put() */
    return status;
}

static int write_snapshot(uv_loop_t *uv, const char *dir, const struct raft_snapshot *snapshot,
                          struct err *e)
{
    const struct raft_server *self = &snapshot->configuration.servers[0];
    struct raft_uv_transport transport = {0}; /* libraft needs one; it never listens or dials */
    struct raft_io io = {0};
    int rv = raft_uv_tcp_init(&transport, uv);
    if (rv != 0)
        return err_set(e, ERR_IO, "%s: %s", dir, raft_strerror(rv));
    rv = raft_uv_init(&io, uv, dir, &transport);
    if (rv == 0) {
        (void)raft_uv_set_snapshot_compression(&io, false); /* only turning it on can fail */
        rv = io.init(&io, self->id, self->address);
        if (rv == 0) {
            rv = put(&io, uv, snapshot);
            io.close(&io, on_closed);
            (void)uv_run(uv, UV_RUN_DEFAULT);
        }
        raft_uv_close(&io);
    }
    raft_uv_tcp_close(&transport);
    if (rv != 0)
        return err_set(e, ERR_IO, "write the restored state to %s: %s", dir,
                       io.errmsg[0] != '\0' ? io.errmsg : raft_strerror(rv));
    return 0;
}

static struct raft_buffer encrypt_state(struct store *store, const struct keyring *keys,
                                        struct loop *loop)
{
    uint8_t nonce[SEAL_NONCE_BYTES];
    CLEANUP(buf_wipe) struct buf plain = {0};
    struct frozen *f = store_freeze(store);
    frozen_encode(f, &plain);
    frozen_unref(f);
    loop_random(loop, nonce, sizeof(nonce));
    struct raft_buffer out = {.base = xmalloc(seal_size(plain.len)), .len = seal_size(plain.len)};
    seal(keys, SEAL_SNAPSHOT, nonce, plain.data, plain.len, out.base);
    return out;
}

int raft_seed(const char *dir, uint64_t raft_id, struct store *store, const struct keyring *keys,
              struct loop *loop, struct err *e)
{
    uv_loop_t uv;
    char address[32];
    if (access(dir, F_OK) == 0)
        return err_set(e, ERR_EXISTS, "%s already exists", dir);
    if (fs_mkdirs(dir, 0700, e) < 0)
        return err_wrap(e, "raft directory");
    int rv = uv_loop_init(&uv);
    if (rv < 0)
        return err_set(e, ERR_IO, "event loop: %s", uv_strerror(rv));
    member_address(raft_id, address);
    struct raft_server self = {.id = raft_id, .address = address, .role = RAFT_VOTER};
    struct raft_buffer state = encrypt_state(store, keys, loop);
    const struct raft_snapshot snapshot = {.index = store_index(store),
                                           .term = SEED_TERM,
                                           .configuration = {.servers = &self, .n = 1},
                                           .configuration_index = store_index(store),
                                           .bufs = &state,
                                           .n_bufs = 1};
    rv = write_snapshot(&uv, dir, &snapshot, e);
    free(state.base);
    (void)uv_loop_close(&uv); /* nothing is left on it */
    return rv;
}
