/* bare.c - a server that is libraft and the shim alone, over a state machine of sim_fsm.h: what the
 * rules of the shim are tested with. */
#include <string.h>

#include "common/mem.h"
#include "tests/sim/sim.h"

#define INSTALL_TIMEOUT_MS 3000 /* shorter than the quiet time at the end of a run */

/* ---- the state machine: entries are u32 length, payload, zeros up to a multiple of 8 ---- */

static void *wrap_entry(const void *bytes, size_t n, size_t padded_to, size_t *ret_len)
{
    uint32_t len = (uint32_t)n;
    *ret_len = (sizeof(len) + n + padded_to - 1) / padded_to * padded_to;
    uint8_t *p = raft_calloc(1, *ret_len);
    memcpy(p, &len, sizeof(len));
    memcpy(p + sizeof(len), bytes, n);
    return p;
}

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
    struct sim_boot *boot = fsm->data;
    struct sim_server *sv = boot->server;
    const struct sim_fsm_ops *ops = sv->sim->options.fsm;
    uint64_t index = boot->raft->last_applied + 1; /* 0.15 does not say it otherwise */
    uint32_t len;

    memcpy(&len, buf->base, sizeof(len));
    if (len > buf->len - sizeof(len))
        sim_end(sv->sim, SIM_GARBAGE, "server %llu applies an entry of %zu bytes that claims %u",
                sv->id, buf->len, len);
    const uint8_t *bytes = (const uint8_t *)buf->base + sizeof(len);
    int64_t verdict = ops->apply(boot->state, index, bytes, len);
    oracle_applied(sv, index, buf->base, buf->len, ops->digest(boot->state) | 1);
    *result = (void *)(intptr_t)verdict;
    return 0;
}

/* The state as of now, in one buffer; snapshot_async then has nothing left to do. */
static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct sim_boot *boot = fsm->data;
    struct buf out = {0};
    boot->server->sim->options.fsm->snapshot(boot->state, &out);
    *n_bufs = 1;
    *bufs = raft_malloc(sizeof(**bufs));
    (*bufs)[0].len = out.len;
    (*bufs)[0].base = raft_malloc(out.len);
    memcpy((*bufs)[0].base, out.data, out.len);
    buf_done(&out);
    return 0;
}

static int fsm_snapshot_async(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    (void)fsm;
    (void)bufs;
    (void)n_bufs;
    return 0;
}

static int fsm_snapshot_finalize(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    (void)fsm;
    for (unsigned i = 0; *bufs != NULL && i < *n_bufs; i++)
        raft_free((*bufs)[i].base);
    raft_free(*bufs);
    *bufs = NULL;
    *n_bufs = 0;
    return 0;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    struct sim_boot *boot = fsm->data;
    boot->server->sim->options.fsm->restore(boot->state, buf->base, buf->len);
    boot->server->applied = 0; /* whatever comes next is right, if the digest is */
    raft_free(buf->base);
    return 0;
}

/* ---- life ---- */

static void bare_init(struct sim_boot *boot)
{
    boot->state = boot->server->sim->options.fsm->create();
    boot->fsm = (struct raft_fsm){
        .version = 3,
        .data = boot,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
        .snapshot_finalize = fsm_snapshot_finalize,
        .snapshot_async = fsm_snapshot_async,
    };
}

static void on_failure(void *arg, const char *msg)
{
    struct sim_boot *boot = arg;
    if (boot->server->boot == boot && boot->server->up) {
        boot->server->failures++;
        sim_server_crash(boot->server, msg);
        sim_stop(boot->server->sim);
    }
}

static bool has_small_window(const struct sim *sim)
{
    return !sim->manual && sim->options.seed % 2 == 0;
}

int bare_boot(struct sim_boot *boot)
{
    struct sim_server *sv = boot->server;
    struct sim *sim = sv->sim;
    struct raft *r = boot->raft;
    struct raft_io *io = &boot->io;

    bare_init(boot);
    if (!sim->options.plain) {
        struct raft_shim_options o = {
            .disabled_rules = sim->options.disabled_rules, .on_failure = on_failure, .arg = boot};
        if (has_small_window(sim))
            o.window_bytes = 8192; /* a few entries, so that flow control is always at work */
        boot->shim = raft_shim_new(r, io, &o);
        io = raft_shim_io(boot->shim);
    }
    int rv = raft_init(r, io, &boot->fsm, sv->id, sv->address);
    if (rv != 0)
        return rv;
    raft_set_election_timeout(r, sim->election_ms);
    raft_set_heartbeat_timeout(r, sim->heartbeat_ms);
    raft_set_pre_vote(r, sim->pre_vote);
    raft_set_snapshot_threshold(r, sim->snapshot_threshold);
    raft_set_snapshot_trailing(r, sim->snapshot_trailing);
    raft_set_install_snapshot_timeout(r, INSTALL_TIMEOUT_MS);
    raft_set_max_catch_up_rounds(r, 100);
    rv = raft_start(r);
    if (rv == 0 && boot->shim != NULL && sv->up)
        raft_shim_started(boot->shim);
    return rv;
}

static raft_index sum_of_matches(struct sim *sim)
{
    const struct sim_server *leader = sim_leader(sim);
    raft_index sum = 0;
    for (unsigned i = 0; leader != NULL && i < leader->boot->raft->configuration.n; i++)
        sum += leader->boot->raft->leader_state.progress[i].match_index;
    return sum;
}

void bare_await_catch_up(struct sim *sim)
{
    raft_index before = 0;
    while (has_small_window(sim) && !oracle_has_recovered(sim) && sum_of_matches(sim) > before) {
        before = sum_of_matches(sim);
        sim_run_until(sim, sim->now_ms + 1000);
    }
}

/* ---- clients ---- */

struct proposal {
    struct raft_apply req;
    struct sim *sim;
    struct sim_server *sv;
    uint32_t epoch;
    uint64_t request_id;
    void *bytes;
    size_t n;
};

static void on_applied(struct raft_apply *req, int status, void *result)
{
    struct proposal *p = CONTAINER_OF(req, struct proposal, req);
    if (p->sv->epoch == p->epoch && status == 0)
        oracle_acked(p->sim, req->index, p->request_id, p->bytes, p->n, (int64_t)(intptr_t)result);
    /* else: the outcome is unknown, as RAFT_LEADERSHIPLOST says; the client may ask again */
}

static bool propose(struct sim_server *sv, uint64_t request_id, void *entry, size_t len)
{
    struct proposal *p = xcalloc(1, sizeof(*p));
    *p = (struct proposal){.sim = sv->sim,
                           .sv = sv,
                           .epoch = sv->epoch,
                           .request_id = request_id,
                           .bytes = xmemdup(entry, len),
                           .n = len};
    struct raft_buffer buf = {entry, len};
    int rv = raft_apply(sv->boot->raft, &p->req, &buf, 1, on_applied);
    if (rv == RAFT_NOTLEADER)
        raft_free(entry);
    return rv == 0;
}

static bool propose_padded(struct sim_server *sv, uint64_t request_id, const struct buf *change,
                           size_t padded_to)
{
    size_t len;
    void *entry = wrap_entry(change->data, change->len, padded_to, &len);
    return propose(sv, request_id, entry, len);
}

bool bare_propose(struct sim_server *sv, uint64_t request_id, const struct buf *change)
{
    return propose_padded(sv, request_id, change, 8);
}

bool sim_server_propose_unpadded(struct sim_server *sv, uint64_t request_id)
{
    struct buf change = {0};
    sim_make_change(sv->sim, request_id, &change);
    bool taken = propose_padded(sv, request_id, &change, 1);
    buf_done(&change);
    return taken;
}

static void on_changed(struct raft_change *req, int status)
{
    struct sim_boot *boot = CONTAINER_OF(req, struct sim_boot, change);
    boot->change_pending = false;
    sim_tell_configuration(boot->server,
                           status == 0 ? "has changed the membership" : raft_strerror(status));
}

bool sim_server_change(struct sim_server *leader, raft_id id, int what)
{
    struct sim_boot *boot = leader->boot;
    struct raft *r = boot->raft;
    int rv;

    if (boot->change_pending)
        return false;
    if (boot->shim != NULL && !raft_shim_may_change(boot->shim) &&
        !(leader->sim->options.disabled_rules & RAFT_SHIM_RULE(3)))
        return false;
    boot->change_pending = true;
    if (what == SIM_ADD)
        rv = raft_add(r, &boot->change, id, leader->sim->servers[id].address, on_changed);
    else if (what == SIM_REMOVE)
        rv = raft_remove(r, &boot->change, id, on_changed);
    else
        rv = raft_assign(r, &boot->change, id, what, on_changed);
    if (rv != 0)
        boot->change_pending = false;
    return rv == 0;
}
