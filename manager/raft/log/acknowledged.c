/* acknowledged.c - see acknowledged.h. The record is ten little-endian words: the magic, the
 * members of struct acknowledged in their order, and the CRC of all that. */
#include "manager/raft/log/acknowledged.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "common/work.h"
#include "manager/raft/log/segment.h"

#define MAGIC          UINT64_C(0x314b434154464152) /* "RAFTACK1" */
#define RECORD_WORDS   ((size_t)10)
#define SYNC_DELAY_MS  1000
#define METADATA_BYTES 32

static uint64_t word_of(const struct buf *b, size_t i)
{
    return raft_file_word(b->data, b->len, i * sizeof(uint64_t));
}

int acknowledged_parse(const struct buf *b, struct acknowledged *ret)
{
    if (word_of(b, 0) == 0 && word_of(b, RECORD_WORDS - 1) == 0)
        return ERR_NOT_FOUND;
    if (b->len != RECORD_WORDS * sizeof(uint64_t) || word_of(b, 0) != MAGIC ||
        word_of(b, RECORD_WORDS - 1) != raft_file_crc(b->data, b->len - sizeof(uint64_t)))
        return ERR_CORRUPT;
    *ret = (struct acknowledged){.last_index = word_of(b, 1),
                                 .snapshot_index = word_of(b, 2),
                                 .marked_index = word_of(b, 3),
                                 .fingerprint = word_of(b, 4),
                                 .metadata = {word_of(b, 5), word_of(b, 6), word_of(b, 7)},
                                 .truncation_index = word_of(b, 8)};
    return 0;
}

bool raft_metadata_parse(const struct buf *b, struct raft_metadata *ret)
{
    *ret = (struct raft_metadata){0};
    if (b->len != METADATA_BYTES || word_of(b, 0) != RAFT_FILE_FORMAT || word_of(b, 1) == 0)
        return b->len == 0;
    *ret = (struct raft_metadata){word_of(b, 1), word_of(b, 2), word_of(b, 3)};
    return true;
}

/* ---------------------------------------------------------------- writing */

static struct acknowledged_io *of(struct raft_io *io)
{
    return CONTAINER_OF(io, struct acknowledged_io, io);
}

/* Into the page cache. A failure leaves an older record, which is still a lower bound. */
static bool write_record(const struct acknowledged_io *a)
{
    const struct acknowledged *r = &a->record;
    uint64_t words[RECORD_WORDS] = {MAGIC,
                                    r->last_index,
                                    r->snapshot_index,
                                    r->marked_index,
                                    r->fingerprint,
                                    r->metadata.version,
                                    r->metadata.term,
                                    r->metadata.vote,
                                    r->truncation_index};
    for (size_t i = 0; i < RECORD_WORDS - 1; i++)
        words[i] = htole64(words[i]);
    words[RECORD_WORDS - 1] = htole64(raft_file_crc(words, sizeof(words) - sizeof(words[0])));
    return pwrite(a->fd, words, sizeof(words), 0) == (ssize_t)sizeof(words);
}

static int sync_record(struct acknowledged_io *a)
{
    if (a->fd >= 0 && write_record(a) && fdatasync(a->fd) == 0)
        return 0;
    (void)snprintf(a->io.errmsg, sizeof(a->io.errmsg), "write " ACKNOWLEDGED_FILE ": %s",
                   strerror(errno));
    return RAFT_IOERR;
}

/* May outlive its owner, and so has its own descriptor. */
struct record_sync {
    struct acknowledged_io *a; /* NULL: gone */
    int fd;
};

/* During a sync the write waits: on some file systems it would block the loop. */
static void note_change(struct acknowledged_io *a)
{
    a->is_dirty = true;
    if (a->sync != NULL)
        return;
    (void)write_record(a);
    if (!a->is_closing && !timer_running(&a->sync_timer))
        timer_start(&a->sync_timer, SYNC_DELAY_MS);
}

static void run_sync(void *arg)
{
    (void)fdatasync(((struct record_sync *)arg)->fd); /* an older record is valid */
}

static void on_synced(void *arg)
{
    CLEANUP(freep) struct record_sync *sync = arg;
    closep(&sync->fd);
    if (sync->a == NULL)
        return;
    sync->a->sync = NULL;
    if (sync->a->is_dirty)
        note_change(sync->a);
}

/* Not WORK_LIMITED: this must not wait behind computations. */
static void on_sync_timer(struct timer *t)
{
    struct acknowledged_io *a = CONTAINER_OF(t, struct acknowledged_io, sync_timer);
    assert(a->sync == NULL);
    int fd = fcntl(a->fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) {
        timer_start(t, SYNC_DELAY_MS);
        return;
    }
    a->is_dirty = false;
    a->sync = xmalloc(sizeof(*a->sync));
    *a->sync = (struct record_sync){.a = a, .fd = fd};
    work_start(t->loop, WORK_POOL, run_sync, on_synced, a->sync);
}

/* Takes the last command of `entries`, whose first has the index `first`, as the marked one. */
static void mark_last_command(struct acknowledged *r, const struct raft_entry *entries, size_t n,
                              uint64_t first)
{
    while (n > 0 && entries[n - 1].type != RAFT_COMMAND)
        n--;
    if (n == 0)
        return;
    r->marked_index = first + n - 1;
    r->fingerprint = entry_fingerprint(entries[n - 1].buf.base, entries[n - 1].buf.len);
}

static bool read_metadata(struct acknowledged_io *a, const char *name, struct raft_metadata *ret)
{
    CLEANUP(buf_done) struct buf b = {0};
    struct err e = {0};
    int rv = fs_read_file(a->dirfd, name, METADATA_BYTES, &b, &e);
    (void)raft_metadata_parse(&b, ret); /* libraft has accepted it */
    if (rv == 0 || rv == ERR_NOT_FOUND)
        return true;
    (void)snprintf(a->io.errmsg, sizeof(a->io.errmsg), "%.200s", e.msg);
    return false;
}

static int load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                raft_index *start, struct raft_entry *entries[], size_t *n)
{
    struct acknowledged_io *a = of(io);
    struct raft_metadata one, two;
    if (!read_metadata(a, "metadata1", &one) || !read_metadata(a, "metadata2", &two))
        return RAFT_IOERR;
    int rv = a->inner.load(io, term, vote, snapshot, start, entries, n);
    if (rv != 0)
        return rv;
    a->next_index = *start + *n;
    a->record = (struct acknowledged){.last_index = a->next_index - 1,
                                      .snapshot_index = *snapshot != NULL ? (*snapshot)->index : 0,
                                      .metadata = one.version > two.version ? one : two};
    mark_last_command(&a->record, *entries, *n, *start);
    note_change(a);
    return 0;
}

static int note_metadata(struct acknowledged_io *a, uint64_t term, uint64_t vote)
{
    a->record.metadata = (struct raft_metadata){a->record.metadata.version + 1, term, vote};
    note_change(a);
    return 0;
}

static int set_term(struct raft_io *io, raft_term term)
{
    int rv = of(io)->inner.set_term(io, term);
    return rv != 0 ? rv : note_metadata(of(io), term, 0);
}

static int set_vote(struct raft_io *io, raft_id vote)
{
    int rv = of(io)->inner.set_vote(io, vote);
    return rv != 0 ? rv : note_metadata(of(io), of(io)->record.metadata.term, vote);
}

struct appending {
    struct raft_io_append req;
    struct acknowledged_io *a;
    struct raft_io_append *outer;
    raft_io_append_cb cb;
    uint64_t truncations;
    struct acknowledged written;
};

static void on_appended(struct raft_io_append *req, int status)
{
    CLEANUP(freep) struct appending *w = CONTAINER_OF(req, struct appending, req);
    struct acknowledged *r = &w->a->record;
    if (status == 0 && w->truncations == w->a->truncations) {
        r->last_index = w->written.last_index;
        r->truncation_index = 0; /* libraft appends only after it has finished that */
        if (w->written.marked_index != 0) {
            r->marked_index = w->written.marked_index;
            r->fingerprint = w->written.fingerprint;
        }
        note_change(w->a);
    }
    w->cb(w->outer, status);
}

static int append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[],
                  unsigned n, raft_io_append_cb cb)
{
    struct acknowledged_io *a = of(io);
    struct appending *w = xmalloc(sizeof(*w));
    *w = (struct appending){.a = a,
                            .outer = req,
                            .cb = cb,
                            .truncations = a->truncations,
                            .written.last_index = a->next_index + n - 1};
    mark_last_command(&w->written, entries, n, a->next_index);
    int rv = a->inner.append(io, &w->req, entries, n, on_appended);
    if (rv == 0)
        a->next_index += n;
    else
        free(w);
    return rv;
}

/* The entries from `index` on are about to be removed. */
static int lower(struct acknowledged_io *a, uint64_t index)
{
    a->truncations++;
    a->next_index = index;
    struct acknowledged *r = &a->record;
    if (r->truncation_index == 0 || index < r->truncation_index)
        r->truncation_index = index;
    if (r->last_index >= index) {
        r->last_index = index - 1;
        r->marked_index = r->fingerprint = 0;
    }
    return sync_record(a);
}

static int truncate_log(struct raft_io *io, raft_index index)
{
    int rv = lower(of(io), index);
    return rv != 0 ? rv : of(io)->inner.truncate(io, index);
}

struct putting {
    struct raft_io_snapshot_put req;
    struct acknowledged_io *a;
    struct raft_io_snapshot_put *outer;
    raft_io_snapshot_put_cb cb;
    uint64_t index;
};

static void on_put(struct raft_io_snapshot_put *req, int status)
{
    CLEANUP(freep) struct putting *w = CONTAINER_OF(req, struct putting, req);
    struct acknowledged *r = &w->a->record;
    if (status == 0) {
        r->snapshot_index = w->index;
        r->last_index = r->last_index > w->index ? r->last_index : w->index;
        note_change(w->a);
    }
    w->cb(w->outer, status);
}

/* Without trailing entries it is a leader's snapshot, which replaces the whole log. */
static int snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct acknowledged_io *a = of(io);
    int rv = trailing == 0 ? lower(a, snapshot->index + 1) : 0;
    if (rv != 0)
        return rv;
    struct putting *w = xmalloc(sizeof(*w));
    *w = (struct putting){.a = a, .outer = req, .cb = cb, .index = snapshot->index};
    rv = a->inner.snapshot_put(io, trailing, &w->req, snapshot, on_put);
    if (rv != 0)
        free(w);
    return rv;
}

static int init(struct raft_io *io, raft_id id, const char *address)
{
    struct acknowledged_io *a = of(io);
    a->fd = openat(a->dirfd, ACKNOWLEDGED_FILE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (a->fd >= 0)
        return a->inner.init(io, id, address);
    (void)snprintf(io->errmsg, sizeof(io->errmsg), "open " ACKNOWLEDGED_FILE ": %s",
                   strerror(errno));
    return RAFT_IOERR;
}

static void close_io(struct raft_io *io, raft_io_close_cb cb)
{
    struct acknowledged_io *a = of(io);
    a->is_closing = true;
    timer_stop(&a->sync_timer);
    a->inner.close(io, cb);
}

void acknowledged_io_init(struct acknowledged_io *a, struct loop *loop, int dirfd)
{
    a->inner = a->io;
    a->dirfd = dirfd;
    a->fd = -1;
    timer_init(&a->sync_timer, loop, on_sync_timer);
    a->io.init = init;
    a->io.close = close_io;
    a->io.load = load;
    a->io.set_term = set_term;
    a->io.set_vote = set_vote;
    a->io.append = append;
    a->io.truncate = truncate_log;
    a->io.snapshot_put = snapshot_put;
}

void acknowledged_io_done(struct acknowledged_io *a)
{
    timer_stop(&a->sync_timer);
    if (a->sync != NULL)
        a->sync->a = NULL;
    if (a->is_dirty || a->sync != NULL)
        (void)sync_record(a); /* an older record is valid too */
    closep(&a->fd);
}
