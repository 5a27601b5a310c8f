/* disk.c - the disk of a simulated server, as raft_uv uses one.
 *
 * Operations are queued and done one after the other; appends that wait together become one write,
 * without which a slow disk would fall behind for ever. Our own snapshots are written beside the
 * queue (raft_uv uses a thread for them), a leader's snapshot and a truncation go through it. */
#include <assert.h>
#include <string.h>

#include "common/mem.h"
#include "manager/raft/shim/shim_history.h"
#include "tests/sim/sim.h"

enum op_kind { OP_APPEND, OP_TRUNCATE, OP_INSTALL };

struct disk_op {
    struct list link;
    enum op_kind kind;
    raft_index index; /* of the first entry appended, or the first truncated */
    struct disk_entry *entries;
    unsigned n;
    struct raft_io_append *append_req;
    struct disk_snapshot snapshot;
    struct raft_io_snapshot_put *put_req;
};

struct own_snapshot {
    struct sim_server *sv;
    struct raft_io_snapshot_put *req;
    struct disk_snapshot snapshot;
    unsigned trailing;
};

static struct sim_server *server_of(struct raft_io *io)
{
    struct sim_boot *boot = io->impl;
    return boot->server;
}

void disk_init(struct sim_disk *d)
{
    *d = (struct sim_disk){.first = 1, .latency_ms_min = 1, .latency_ms_max = 4};
    list_init(&d->queue);
}

static struct disk_entry entry_copy(const struct raft_entry *e)
{
    return (struct disk_entry){
        .term = e->term,
        .type = e->type,
        .len = e->buf.len,
        .bytes = xmemdup(e->buf.base, e->buf.len),
    };
}

static bool decode(const struct disk_entry *e, struct raft_configuration *ret)
{
    struct raft_buffer buf = {e->bytes, e->len};
    struct err err = {0};
    return shim_config_decode(&buf, ret, &err) == 0;
}

/* Tells the oracle of a new configuration, and of that before it in this log. */
static void note_configuration(struct sim_server *sv, const struct disk_entry *e)
{
    const struct sim_disk *d = &sv->disk;
    struct raft_configuration conf, before;
    bool known = false;
    if (!decode(e, &conf))
        sim_end(sv->sim, SIM_GARBAGE, "server %llu writes a configuration that is none", sv->id);
    for (size_t i = d->n; i > 0 && !known; i--)
        known = d->entries[i - 1].type == RAFT_CHANGE && decode(&d->entries[i - 1], &before);
    bool in_snapshot = !known && d->snapshot.index != 0;
    oracle_configured(sv, known ? &before : in_snapshot ? &d->snapshot.conf : NULL, &conf);
    if (known)
        raft_configuration_close(&before);
    raft_configuration_close(&conf);
}

static void durable_append(struct sim_server *sv, const struct disk_op *op)
{
    struct sim_disk *d = &sv->disk;
    if (op->index != d->first + d->n)
        sim_end(sv->sim, SIM_GARBAGE, "server %llu writes entry %llu after %llu", sv->id, op->index,
                d->first + d->n - 1);
    for (unsigned i = 0; i < op->n; i++) {
        if (op->entries[i].type == RAFT_CHANGE)
            note_configuration(sv, &op->entries[i]);
        if (d->n == d->cap) {
            d->cap = d->cap == 0 ? 64 : d->cap * 2;
            d->entries = xreallocarray(d->entries, d->cap, sizeof(*d->entries));
        }
        d->entries[d->n++] = op->entries[i];
    }
}

/* Drops entries up to and including `index`. */
static void durable_compact(struct sim_disk *d, raft_index index)
{
    if (index < d->first)
        return;
    size_t drop = (size_t)(index - d->first + 1);
    if (drop > d->n)
        drop = d->n;
    for (size_t i = 0; i < drop; i++)
        free(d->entries[i].bytes);
    memmove(d->entries, d->entries + drop, (d->n - drop) * sizeof(*d->entries));
    d->n -= drop;
    d->first += drop;
}

static void durable_truncate(struct sim_disk *d, raft_index index)
{
    while (d->n > 0 && d->first + d->n > index)
        free(d->entries[--d->n].bytes);
}

/* Makes an operation durable. */
static void carry_out(struct sim_server *sv, const struct disk_op *op)
{
    struct sim_disk *d = &sv->disk;
    if (op->kind == OP_APPEND) {
        durable_append(sv, op);
    } else if (op->kind == OP_TRUNCATE) {
        durable_truncate(d, op->index);
    } else {
        d->snapshot = op->snapshot;
        durable_truncate(d, 0);
        d->first = op->snapshot.index + 1;
    }
}

static void keep_own_snapshot(struct sim_disk *d, const struct own_snapshot *w)
{
    if (w->snapshot.index <= d->snapshot.index)
        return;
    d->snapshot = w->snapshot;
    if (w->snapshot.index > w->trailing)
        durable_compact(d, w->snapshot.index - w->trailing);
}

void disk_crash(struct sim_server *sv)
{
    struct sim_disk *d = &sv->disk;
    struct sim_rng *rng = &sv->sim->rng;
    /* Behind an append that failed nothing is written any more: as raft_uv. */
    if (sv->sim->torn_writes && !d->errored) {
        LIST_FOR_EACH(op, &d->queue, struct disk_op, link) {
            if (sim_rng_below(rng, 3) == 0)
                break; /* this and all behind it are lost */
            carry_out(sv, op);
        }
        if (d->own != NULL && sim_rng_below(rng, 2) == 0)
            keep_own_snapshot(d, d->own);
    }
    list_init(&d->queue);
    d->own = NULL;
    d->busy = d->errored = false;
}

/* 0, or how a write fails now. */
static int trouble(struct sim_server *sv)
{
    const struct sim_disk *d = &sv->disk;
    if (d->full)
        return RAFT_NOSPACE;
    bool error =
        d->errors_per_mille != 0 && sim_rng_below(&sv->sim->rng, 1000) < d->errors_per_mille;
    return error ? RAFT_IOERR : 0;
}

static void kick(struct sim_server *sv);

/* Does the first operation, and all appends behind it if it is one. */
static bool complete(struct sim_server *sv, bool join)
{
    struct sim_disk *d = &sv->disk;
    struct disk_op *first = LIST_FIRST(&d->queue, struct disk_op, link);
    if (first == NULL)
        return false;

    struct list done;
    list_init(&done);
    do {
        struct disk_op *op = LIST_FIRST(&d->queue, struct disk_op, link);
        list_remove(&op->link);
        list_add_tail(&done, &op->link);
    } while (join && first->kind == OP_APPEND && !list_empty(&d->queue) &&
             LIST_FIRST(&d->queue, struct disk_op, link)->kind == OP_APPEND);

    int status = first->kind != OP_TRUNCATE ? trouble(sv) : 0;
    d->errored = d->errored || (status != 0 && first->kind == OP_APPEND);
    LIST_FOR_EACH(op, &done, struct disk_op, link) {
        if (status == 0)
            carry_out(sv, op);
    }
    d->busy = false;
    uint32_t epoch = sv->epoch;
    LIST_FOR_EACH(op, &done, struct disk_op, link) {
        if (sv->epoch != epoch)
            return true; /* a callback stopped the server */
        if (op->kind == OP_APPEND)
            op->append_req->cb(op->append_req, status);
        else if (op->kind == OP_INSTALL)
            op->put_req->cb(op->put_req, status);
    }
    if (sv->epoch == epoch)
        kick(sv);
    return true;
}

bool disk_step(struct sim_server *sv)
{
    return complete(sv, true);
}

bool disk_step_one(struct sim_server *sv)
{
    return complete(sv, false);
}

static void on_write_done(struct sim *sim, void *arg)
{
    (void)sim;
    (void)complete(arg, true);
}

static uint64_t latency(struct sim_server *sv)
{
    return sim_rng_between(&sv->sim->rng, sv->disk.latency_ms_min, sv->disk.latency_ms_max);
}

/* Starts the next write. Appends that come until it completes join it, as they join raft_uv's next
 * one: what matters is that they become durable and complete together. */
static void kick(struct sim_server *sv)
{
    if (sv->sim->manual || sv->disk.busy || list_empty(&sv->disk.queue))
        return;
    sv->disk.busy = true;
    sim_after(sv->sim, latency(sv), sv, on_write_done, sv);
}

static void enqueue(struct sim_server *sv, const struct disk_op *op)
{
    struct disk_op *copy = xmemdup(op, sizeof(*op));
    list_add_tail(&sv->disk.queue, &copy->link);
    kick(sv);
}

static int io_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct sim_server *sv = server_of(io);
    if (!sv->up)
        return RAFT_IOERR;
    /* raft_uv reports some failures at once and some later. */
    int rv = sv->sim->manual ? 0 : trouble(sv);
    if (rv != 0 && sim_rng_below(&sv->sim->rng, 2) == 0)
        return rv;
    req->cb = cb;
    struct disk_op op = {
        .kind = OP_APPEND, .index = sv->disk.next_index, .n = n, .append_req = req};
    op.entries = xcalloc(n, sizeof(*op.entries));
    for (unsigned i = 0; i < n; i++)
        op.entries[i] = entry_copy(&entries[i]);
    sv->disk.next_index += n;
    enqueue(sv, &op);
    return 0;
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct sim_server *sv = server_of(io);
    if (!sv->up)
        return RAFT_IOERR;
    int rv = sv->sim->manual ? 0 : trouble(sv);
    if (rv != 0)
        return rv;
    sv->disk.next_index = index;
    struct disk_op op = {.kind = OP_TRUNCATE, .index = index};
    enqueue(sv, &op);
    return 0;
}

/* raft_uv writes term and vote into one of two files, in turn. Where that fails, the new file may
 * be whole nonetheless, and is what the next start reads. */
static int write_metadata(struct sim_server *sv, raft_term term, raft_id vote)
{
    struct sim_disk *d = &sv->disk;
    if (!sv->up)
        return RAFT_IOERR;
    int rv = sv->sim->manual ? 0 : trouble(sv);
    if (rv == RAFT_NOSPACE && sim_rng_below(&sv->sim->rng, 2) == 0)
        rv = 0; /* the old file had the block that it needs */
    if (d->metadata_errors > 0) {
        d->metadata_errors--;
        rv = RAFT_IOERR;
    }
    if (rv == 0 || (!sv->sim->manual && sim_rng_below(&sv->sim->rng, 2) == 0)) {
        d->term = term;
        d->vote = vote;
    }
    return rv;
}

static int io_set_term(struct raft_io *io, raft_term term)
{
    struct sim_server *sv = server_of(io);
    assert(term >= sv->disk.term);
    return write_metadata(sv, term, 0);
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct sim_server *sv = server_of(io);
    int rv = write_metadata(sv, sv->disk.term, id);
    if (rv != 0)
        return rv;
    sim_tell(sv->sim, "server %llu votes for %llu in term %llu", sv->id, id, sv->disk.term);
    oracle_voted(sv, sv->disk.term, id);
    return 0;
}

static struct disk_snapshot snapshot_copy(const struct raft_snapshot *s)
{
    struct disk_snapshot copy = {
        .index = s->index, .term = s->term, .conf_index = s->configuration_index};
    shim_config_copy(&s->configuration, &copy.conf);
    struct buf bytes = {0};
    for (unsigned i = 0; i < s->n_bufs; i++)
        buf_add(&bytes, s->bufs[i].base, s->bufs[i].len);
    copy.bytes = bytes.data;
    copy.len = bytes.len;
    return copy;
}

static void on_own_snapshot_written(struct sim *sim, void *arg)
{
    struct own_snapshot *w = arg;
    struct sim_disk *d = &w->sv->disk;
    (void)sim;
    int status = trouble(w->sv);
    d->own = NULL;
    if (status == 0)
        keep_own_snapshot(d, w);
    w->req->cb(w->req, status);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct sim_server *sv = server_of(io);
    if (!sv->up)
        return RAFT_IOERR;
    req->cb = cb;
    if (trailing == 0) {
        sv->disk.next_index = snapshot->index + 1;
        struct disk_op op = {
            .kind = OP_INSTALL, .snapshot = snapshot_copy(snapshot), .put_req = req};
        enqueue(sv, &op);
        return 0;
    }
    struct own_snapshot *w = xcalloc(1, sizeof(*w));
    *w = (struct own_snapshot){sv, req, snapshot_copy(snapshot), trailing};
    sv->disk.own = w;
    /* In a schedule a snapshot of one's own is written with the next step of the clock. */
    sim_after(sv->sim, sv->sim->manual ? 0 : latency(sv), sv, on_own_snapshot_written, w);
    return 0;
}

static struct raft_snapshot *snapshot_load(const struct disk_snapshot *d)
{
    struct raft_snapshot *s = raft_calloc(1, sizeof(*s));
    s->index = d->index;
    s->term = d->term;
    s->configuration_index = d->conf_index;
    shim_config_copy(&d->conf, &s->configuration);
    s->n_bufs = 1;
    s->bufs = raft_malloc(sizeof(*s->bufs));
    s->bufs[0].len = d->len;
    s->bufs[0].base = raft_malloc(d->len);
    memcpy(s->bufs[0].base, d->bytes, d->len);
    return s;
}

struct snapshot_read {
    struct sim_server *sv;
    struct raft_io_snapshot_get *req;
};

static void on_snapshot_read(struct sim *sim, void *arg)
{
    struct snapshot_read *w = arg;
    (void)sim;
    if (w->sv->disk.snapshot.index == 0)
        w->req->cb(w->req, NULL, RAFT_NOTFOUND);
    else
        w->req->cb(w->req, snapshot_load(&w->sv->disk.snapshot), 0);
}

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    struct sim_server *sv = server_of(io);
    if (!sv->up)
        return RAFT_IOERR;
    req->cb = cb;
    struct snapshot_read *w = xcalloc(1, sizeof(*w));
    *w = (struct snapshot_read){sv, req};
    sim_after(sv->sim, sv->sim->manual ? 0 : latency(sv), sv, on_snapshot_read, w);
    return 0;
}

/* raft_uv finds the end of an entry by its length rounded up to 8 bytes: from the first entry that
 * was not padded on, it reads nothing that makes sense and drops it all. */
static void lose_unpadded(struct sim_disk *d)
{
    for (size_t i = 0; i < d->n; i++)
        if (d->entries[i].len % 8 != 0) {
            durable_truncate(d, d->first + i);
            return;
        }
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct sim_disk *d = &server_of(io)->disk;

    lose_unpadded(d);
    if (d->snapshot.index >= d->first + d->n) { /* the log ends before the snapshot */
        durable_truncate(d, 0);
        d->first = d->snapshot.index + 1;
    }
    *term = d->term;
    *voted_for = d->vote;
    *snapshot = d->snapshot.index != 0 ? snapshot_load(&d->snapshot) : NULL;
    *start_index = d->first;
    *n_entries = d->n;
    *entries = NULL;
    d->next_index = d->first + d->n;
    if (d->n == 0)
        return 0;

    size_t bytes = 0;
    for (size_t i = 0; i < d->n; i++)
        bytes += d->entries[i].len;
    uint8_t *batch = raft_malloc(bytes);
    *entries = raft_calloc(d->n, sizeof(**entries));
    for (size_t i = 0, at = 0; i < d->n; at += d->entries[i++].len) {
        const struct disk_entry *e = &d->entries[i];
        memcpy(batch + at, e->bytes, e->len);
        (*entries)[i] = (struct raft_entry){
            .term = e->term, .type = e->type, .buf = {batch + at, e->len}, .batch = batch};
    }
    return 0;
}

static int io_bootstrap(struct raft_io *io, const struct raft_configuration *conf)
{
    struct sim_disk *d = &server_of(io)->disk;
    struct raft_buffer encoded;
    if (d->term != 0 || d->n > 0)
        return RAFT_CANTBOOTSTRAP;
    int rv = raft_configuration_encode(conf, &encoded);
    if (rv != 0)
        return rv;
    d->term = 1;
    struct raft_entry e = {.term = 1, .type = RAFT_CHANGE, .buf = encoded};
    struct disk_entry *copy = xcalloc(1, sizeof(*copy));
    *copy = entry_copy(&e);
    struct disk_op op = {.kind = OP_APPEND, .index = 1, .n = 1, .entries = copy};
    durable_append(server_of(io), &op);
    raft_free(encoded.base);
    return 0;
}

void disk_bind(struct sim_server *sv, struct raft_io *io)
{
    (void)sv;
    io->load = io_load;
    io->bootstrap = io_bootstrap;
    io->set_term = io_set_term;
    io->set_vote = io_set_vote;
    io->append = io_append;
    io->truncate = io_truncate;
    io->snapshot_put = io_snapshot_put;
    io->snapshot_get = io_snapshot_get;
}
