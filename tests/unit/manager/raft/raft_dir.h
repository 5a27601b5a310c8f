/* raft_dir.h - a raft directory that libraft has written, for the tests of the check that precedes
 * its load: images of it, and what libraft loads from them. */
#ifndef TESTS_UNIT_MANAGER_RAFT_RAFT_DIR_H
#define TESTS_UNIT_MANAGER_RAFT_RAFT_DIR_H

#include <dirent.h>
#include <raft.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

#include "common/log.h"
#include "common/loop.h"
#include "manager/raft/log/acknowledged.h"
#include "manager/raft/log/raft_check.h"
#include "manager/raft/log/seal.h"
#include "manager/raft/log/segment.h"
#include "manager/raft/raft_disk.h"
#include "manager/raft/transport.h"
#include "tests/lib/flip.h"

#define FILES_MAX   16
#define ENTRIES_MAX 32
#define SPARE_BYTES 40 /* of an open segment's zeros, which are megabytes in life */

/* A raft directory in memory. */
struct image {
    size_t n;
    char names[FILES_MAX][NAME_MAX + 1];
    struct buf files[FILES_MAX];
};

/* What libraft loads. */
struct state {
    uint64_t term, vote, snapshot_index, last_index;
    uint32_t snapshot_crc, entry_crcs[ENTRIES_MAX];
};

static char top[] = "/dev/shm/raft_check_test-XXXXXX";
static char dir[64];
static uv_loop_t uv;
static struct loop *loop;
static struct keyring keys;
static struct transport *transport;
static struct raft_disk *disk;
static struct raft_io *io;
static struct image before, after; /* the last write */
static struct state whole;
static bool is_done;
static struct err refusal;

/* ---------------------------------------------------------------- libraft */

static inline void wait_until_done(void)
{
    while (!is_done)
        (void)uv_run(&uv, UV_RUN_ONCE);
    is_done = false;
}

static inline void on_appended(struct raft_io_append *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
    is_done = true;
}

static inline void on_put(struct raft_io_snapshot_put *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
    is_done = true;
}

static inline void on_closed(struct raft_io *closed)
{
    (void)closed;
}

static inline void note_entries(struct state *s, struct raft_entry *entries, size_t n,
                                raft_index start)
{
    for (size_t i = 0; i < n; i++)
        s->entry_crcs[start + i] = raft_file_crc(entries[i].buf.base, entries[i].buf.len);
    for (size_t i = 0; i < n; i++)
        if (i + 1 == n || entries[i + 1].batch != entries[i].batch)
            raft_free(entries[i].batch);
    raft_free(entries);
    s->last_index = start + n - 1;
}

static inline struct state open_raft(void)
{
    static const struct transport_ops no_peers;
    static const struct raft_disk_ops no_looks;
    raft_term term;
    raft_id vote;
    raft_index start;
    struct raft_snapshot *snapshot;
    struct raft_entry *entries;
    size_t n;
    transport = transport_new(loop, keys.cluster_id, 1, &no_peers, NULL);
    ck_assert_int_eq(raft_disk_open(&disk, loop, dir, transport, &no_looks, NULL, NULL), 0);
    io = raft_disk_io(disk);
    ck_assert_msg(io->init(io, 1, "1") == 0, "%s", io->errmsg);
    ck_assert_msg(io->load(io, &term, &vote, &snapshot, &start, &entries, &n) == 0, "%s",
                  io->errmsg);
    struct state s = {.term = term, .vote = vote};
    note_entries(&s, entries, n, start);
    if (snapshot != NULL) {
        s.snapshot_index = snapshot->index;
        s.snapshot_crc = raft_file_crc(snapshot->bufs[0].base, snapshot->bufs[0].len - 8);
        raft_configuration_close(&snapshot->configuration);
        raft_free(snapshot->bufs[0].base);
        raft_free(snapshot->bufs);
        raft_free(snapshot);
    }
    return s;
}

static inline void close_raft(void)
{
    io->close(io, on_closed);
    (void)uv_run(&uv, UV_RUN_DEFAULT);
    raft_disk_close(disk);
    transport_free(transport);
}

static inline struct state load(void)
{
    struct state s = open_raft();
    close_raft();
    return s;
}

static inline struct raft_buffer envelope(enum seal_kind kind, size_t len)
{
    static uint8_t nonce[SEAL_NONCE_BYTES];
    CLEANUP(freep) uint8_t *plain = xcalloc(len, 1);
    struct raft_buffer b = {.base = xmalloc(seal_size(len)), .len = seal_size(len)};
    nonce[0]++;
    seal(&keys, kind, nonce, plain, len, b.base);
    return b;
}

/* One batch of `n` commands. */
static inline void append(unsigned n, size_t len)
{
    struct raft_io_append req;
    struct raft_entry entries[2];
    for (unsigned i = 0; i < n; i++)
        entries[i] =
            (struct raft_entry){.term = 2, .type = RAFT_COMMAND, .buf = envelope(SEAL_ENTRY, len)};
    ck_assert_int_eq(io->append(io, &req, entries, n, on_appended), 0);
    wait_until_done();
    for (unsigned i = 0; i < n; i++)
        free(entries[i].buf.base);
}

static inline void put_snapshot(raft_index index, unsigned trailing)
{
    struct raft_io_snapshot_put req;
    struct raft_buffer data = envelope(SEAL_SNAPSHOT, 21);
    struct raft_snapshot s = {
        .index = index, .term = 2, .configuration_index = 1, .bufs = &data, .n_bufs = 1};
    raft_configuration_init(&s.configuration);
    ck_assert_int_eq(raft_configuration_add(&s.configuration, 1, "1", RAFT_VOTER), 0);
    ck_assert_int_eq(io->snapshot_put(io, trailing, &req, &s, on_put), 0);
    wait_until_done();
    raft_configuration_close(&s.configuration);
    free(data.base);
}

/* ---------------------------------------------------------------- directories */

static inline bool is_open(const char *name)
{
    return strncmp(name, "open-", 5) == 0;
}

static inline size_t intact_bytes(const struct buf *b)
{
    return segment_read(b->data, b->len, 0).bytes;
}

static inline void image_done(struct image *m)
{
    while (m->n > 0)
        buf_done(&m->files[--m->n]);
}

/* What kill -9 would leave. Of the unused open segments none is taken: they come and go. */
static inline void take_image(struct image *m)
{
    DIR *list = opendir(dir);
    image_done(m);
    ck_assert_ptr_nonnull(list);
    for (const struct dirent *d; (d = readdir(list)) != NULL;) {
        struct buf b = {0};
        if (d->d_name[0] == '.' || fs_read_file(dirfd(list), d->d_name, 1U << 24, &b, NULL) < 0 ||
            (is_open(d->d_name) && intact_bytes(&b) == 0)) {
            buf_done(&b);
            continue;
        }
        if (is_open(d->d_name))
            b.len = intact_bytes(&b) + SPARE_BYTES;
        ck_assert_uint_lt(m->n, FILES_MAX);
        memcpy(m->names[m->n], d->d_name, strlen(d->d_name) + 1);
        m->files[m->n++] = b;
    }
    (void)closedir(list);
}

static inline void put_file(const char *name, const void *p, size_t n)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    flip_put(path, p, n);
}

static inline void remove_file(const char *name)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    ck_assert_int_eq(unlink(path), 0);
}

static inline void restore(const struct image *m)
{
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, top, NULL), 0);
    ck_assert_int_eq(fs_mkdirs(dir, 0700, NULL), 0);
    for (size_t i = 0; i < m->n; i++)
        put_file(m->names[i], m->files[i].data, m->files[i].len);
}

static inline size_t find(const struct image *m, const char *prefix, const char *suffix)
{
    for (size_t i = 0; i < m->n; i++)
        if (strncmp(m->names[i], prefix, strlen(prefix)) == 0 &&
            strcmp(m->names[i] + strcspn(m->names[i], "."), suffix) == 0)
            return i;
    ck_abort_msg("no file %s*%s", prefix, suffix);
    return 0;
}

static inline size_t count_files(const char *in, const char *prefix)
{
    size_t n = 0;
    DIR *list = opendir(in);
    ck_assert_ptr_nonnull(list);
    for (const struct dirent *d; (d = readdir(list)) != NULL;)
        n += d->d_name[0] != '.' && strncmp(d->d_name, prefix, strlen(prefix)) == 0;
    (void)closedir(list);
    return n;
}

/* Entries 1-2, 3-4 and 5 in closed segments, snapshots at 2 and 4, and 6-9 in an open segment. The
 * last write is a batch of two, of `last_bytes` each. */
static inline void given_log(size_t last_bytes)
{
    ck_assert_ptr_nonnull(mkdtemp(top));
    (void)snprintf(dir, sizeof(dir), "%s/raft", top);
    log_set_level(LOG_ERROR);
    (void)uv_loop_init(&uv);
    loop = loop_uv_new(&uv);
    keyring_init(&keys, (struct id){.b = {7}});
    keyring_add(&keys, 1, (const uint8_t[SEAL_KEY_BYTES]){1, 2, 3});
    (void)open_raft();
    ck_assert_int_eq(io->set_term(io, 2), 0);
    for (raft_index index = 2; index <= 4; index += 2) {
        append(2, 3);
        put_snapshot(index, 100);
        close_raft();
        (void)open_raft();
    }
    append(1, 5);
    close_raft();
    (void)open_raft();
    ck_assert_int_eq(io->set_term(io, 3), 0);
    ck_assert_int_eq(io->set_vote(io, 1), 0);
    append(1, 8);
    append(1, 9);
    take_image(&before);
    append(2, last_bytes);
    take_image(&after);
    close_raft();
    restore(&after);
    whole = load();
    ck_assert(whole.last_index == 9 && whole.snapshot_index == 4 && whole.vote == 1);
    restore(&after);
}

static inline void done(void)
{
    image_done(&before);
    image_done(&after);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, top, NULL), 0);
}

/* The record as a power cut may leave it: without the last write. */
static inline void given_older_record(void)
{
    const struct buf *b = &before.files[find(&before, ACKNOWLEDGED_FILE, "")];
    put_file(ACKNOWLEDGED_FILE, b->data, b->len);
}

static inline int check(enum raft_check_mode mode)
{
    refusal = (struct err){0};
    return raft_check(dir, &keys, mode, 1, &refusal);
}

static inline bool has_entries(const struct state *s, uint64_t last)
{
    return s->last_index >= last && s->snapshot_index <= whole.snapshot_index &&
           memcmp(s->entry_crcs + s->snapshot_index + 1, whole.entry_crcs + s->snapshot_index + 1,
                  (s->last_index - s->snapshot_index) * sizeof(s->entry_crcs[0])) == 0;
}

static inline void then_whole(const char *name, size_t offset)
{
    struct state s = load();
    ck_assert_msg(has_entries(&s, whole.last_index) && s.term == whole.term &&
                      s.vote == whole.vote && s.snapshot_crc == whole.snapshot_crc,
                  "%s, byte %zu: served with entry %d, term %d", name, offset, (int)s.last_index,
                  (int)s.term);
}

static inline void then_refused(const char *words)
{
    ck_assert_int_eq(check(RAFT_CHECK_RESUME), ERR_CORRUPT);
    ck_assert_msg(strstr(refusal.msg, words) != NULL, "no \"%s\" in: %s", words, refusal.msg);
}

#endif
