/* raft_check_test.c - tests manager/raft/raft_check.c on a directory that libraft has written, and
 * lets libraft load whatever the check accepts. */
#include "manager/raft/raft_check.h"

#include <dirent.h>
#include <raft.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

#include "common/log.h"
#include "common/loop.h"
#include "manager/raft/acknowledged.h"
#include "manager/raft/raft_disk.h"
#include "manager/raft/seal.h"
#include "manager/raft/segment.h"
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
static size_t n_refused;
static struct err refusal;

/* ---------------------------------------------------------------- libraft */

static void wait_until_done(void)
{
    while (!is_done)
        (void)uv_run(&uv, UV_RUN_ONCE);
    is_done = false;
}

static void on_appended(struct raft_io_append *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
    is_done = true;
}

static void on_put(struct raft_io_snapshot_put *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
    is_done = true;
}

static void on_closed(struct raft_io *closed)
{
    (void)closed;
}

static void note_entries(struct state *s, struct raft_entry *entries, size_t n, raft_index start)
{
    for (size_t i = 0; i < n; i++)
        s->entry_crcs[start + i] = raft_file_crc(entries[i].buf.base, entries[i].buf.len);
    for (size_t i = 0; i < n; i++)
        if (i + 1 == n || entries[i + 1].batch != entries[i].batch)
            raft_free(entries[i].batch);
    raft_free(entries);
    s->last_index = start + n - 1;
}

static struct state open_raft(void)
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

static void close_raft(void)
{
    io->close(io, on_closed);
    (void)uv_run(&uv, UV_RUN_DEFAULT);
    raft_disk_close(disk);
    transport_free(transport);
}

static struct state load(void)
{
    struct state s = open_raft();
    close_raft();
    return s;
}

static struct raft_buffer envelope(enum seal_kind kind, size_t len)
{
    static uint8_t nonce[SEAL_NONCE_BYTES];
    CLEANUP(freep) uint8_t *plain = xcalloc(len, 1);
    struct raft_buffer b = {.base = xmalloc(seal_size(len)), .len = seal_size(len)};
    nonce[0]++;
    seal(&keys, kind, nonce, plain, len, b.base);
    return b;
}

/* One batch of `n` commands. */
static void append(unsigned n, size_t len)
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

static void put_snapshot(raft_index index, unsigned trailing)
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

static bool is_open(const char *name)
{
    return strncmp(name, "open-", 5) == 0;
}

static size_t intact_bytes(const struct buf *b)
{
    return segment_read(b->data, b->len, 0).bytes;
}

static void image_done(struct image *m)
{
    while (m->n > 0)
        buf_done(&m->files[--m->n]);
}

/* What kill -9 would leave. Of the unused open segments none is taken: they come and go. */
static void take_image(struct image *m)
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

static void put_file(const char *name, const void *p, size_t n)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    flip_put(path, p, n);
}

static void remove_file(const char *name)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    ck_assert_int_eq(unlink(path), 0);
}

static void restore(const struct image *m)
{
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, top, NULL), 0);
    ck_assert_int_eq(fs_mkdirs(dir, 0700, NULL), 0);
    for (size_t i = 0; i < m->n; i++)
        put_file(m->names[i], m->files[i].data, m->files[i].len);
}

static size_t find(const struct image *m, const char *prefix, const char *suffix)
{
    for (size_t i = 0; i < m->n; i++)
        if (strncmp(m->names[i], prefix, strlen(prefix)) == 0 &&
            strcmp(m->names[i] + strcspn(m->names[i], "."), suffix) == 0)
            return i;
    ck_abort_msg("no file %s*%s", prefix, suffix);
    return 0;
}

static size_t count_files(const char *in, const char *prefix)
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
static void given_log(size_t last_bytes)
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

static void done(void)
{
    image_done(&before);
    image_done(&after);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, top, NULL), 0);
}

/* The record as a power cut may leave it: without the last write. */
static void given_older_record(void)
{
    const struct buf *b = &before.files[find(&before, ACKNOWLEDGED_FILE, "")];
    put_file(ACKNOWLEDGED_FILE, b->data, b->len);
}

static int check(enum raft_check_mode mode)
{
    refusal = (struct err){0};
    return raft_check(dir, &keys, mode, 1, &refusal);
}

static bool has_entries(const struct state *s, uint64_t last)
{
    return s->last_index >= last && s->snapshot_index <= whole.snapshot_index &&
           memcmp(s->entry_crcs + s->snapshot_index + 1, whole.entry_crcs + s->snapshot_index + 1,
                  (s->last_index - s->snapshot_index) * sizeof(s->entry_crcs[0])) == 0;
}

static void then_whole(const char *name, size_t offset)
{
    struct state s = load();
    ck_assert_msg(has_entries(&s, whole.last_index) && s.term == whole.term &&
                      s.vote == whole.vote && s.snapshot_crc == whole.snapshot_crc,
                  "%s, byte %zu: served with entry %d, term %d", name, offset, (int)s.last_index,
                  (int)s.term);
}

static void then_refused(const char *words)
{
    ck_assert_int_eq(check(RAFT_CHECK_RESUME), ERR_CORRUPT);
    ck_assert_msg(strstr(refusal.msg, words) != NULL, "no \"%s\" in: %s", words, refusal.msg);
}

static void then_whole_or_refused(const char *name, size_t offset)
{
    if (check(RAFT_CHECK_RESUME) == 0) {
        then_whole(name, offset);
        restore(&after);
        return;
    }
    n_refused++;
    ck_assert_msg(refusal.code == ERR_CORRUPT && strstr(refusal.msg, name) != NULL &&
                      strstr(refusal.msg, ", offset ") != NULL &&
                      strstr(refusal.msg, "swarm restore FILE") != NULL,
                  "%s, byte %zu: %s", name, offset, refusal.msg);
    ck_assert_uint_eq(count_files(dir, ""), after.n);
}

/* ---------------------------------------------------------------- the tests */

START_TEST(every_flipped_byte_gives_the_whole_state_or_a_refusal)
{
    given_log(13);
    ck_assert_int_eq(check(RAFT_CHECK_RESUME), 0);
    for (size_t i = 0; i < after.n; i++)
        flip_each_byte(dir, after.names[i], then_whole_or_refused);
    ck_assert_uint_gt(n_refused, 900); /* most bytes matter */
    done();
}
END_TEST

/* As in a directory of the last release, or after a power cut. */
START_TEST(without_the_record_no_flipped_bit_of_the_last_write_passes_for_a_tear)
{
    given_log(13);
    size_t open = find(&after, "open-", "");
    struct buf *b = &after.files[open];
    size_t end = intact_bytes(b);
    for (size_t bit = 0; bit < end * 8; bit++) {
        b->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        restore(&after);
        b->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        remove_file(ACKNOWLEDGED_FILE);
        if (check(RAFT_CHECK_RESUME) == 0)
            then_whole(after.names[open], bit / 8);
    }
    done();
}
END_TEST

static void then_torn_write_is_repaired(size_t at)
{
    static size_t loaded_len;
    static uint32_t loaded_crc;
    CLEANUP(buf_done) struct buf b = {0};
    given_older_record();
    ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "torn at %zu: %s", at, refusal.msg);
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, after.names[find(&after, "open-", "")]);
    ck_assert_int_eq(fs_read_file(AT_FDCWD, path, 1U << 20, &b, NULL), 0);
    if (b.len == loaded_len && raft_file_crc(b.data, b.len) == loaded_crc)
        return; /* libraft has just loaded the same bytes, and takes long to close */
    loaded_len = b.len;
    loaded_crc = raft_file_crc(b.data, b.len);
    struct state s = load();
    ck_assert_msg(has_entries(&s, 7), "torn at %zu", at);
}

START_TEST(every_truncation_of_the_last_write_gives_all_that_was_acknowledged)
{
    given_log(77);
    size_t open = find(&after, "open-", "");
    const struct buf *b = &after.files[open];
    size_t begin = intact_bytes(&before.files[find(&before, "open-", "")]);
    CLEANUP(freep) uint8_t *torn = xcalloc(b->len, 1);
    for (size_t at = begin; at <= intact_bytes(b); at++) {
        restore(&after);
        put_file(after.names[open], b->data, at);
        then_torn_write_is_repaired(at);
        restore(&after);
        memcpy(torn, b->data, at);
        put_file(after.names[open], torn, b->len);
        then_torn_write_is_repaired(at);
        if (at == begin + 100)
            ck_assert_uint_eq(count_files(dir, "torn-"), 1);
    }
    done();
}
END_TEST

START_TEST(a_missing_sector_is_a_tear_only_in_a_write_that_was_not_acknowledged)
{
    given_log(1000);
    size_t open = find(&after, "open-", "");
    memset(after.files[open].data + 1024, 0, 512);
    restore(&after);
    then_refused("entry 9 was acknowledged");
    then_torn_write_is_repaired(1024);
    done();
}
END_TEST

START_TEST(a_zeroed_end_of_the_log_is_refused)
{
    given_log(13);
    size_t open = find(&after, "open-", "");
    struct buf *b = &after.files[open];
    for (size_t at = intact_bytes(b) - 16; at-- > 0;) {
        memset(b->data + at, 0, b->len - at);
        restore(&after);
        then_refused("was acknowledged");
    }
    done();
}
END_TEST

START_TEST(a_missing_or_renamed_file_gives_the_whole_state_or_a_refusal)
{
    given_log(13);
    for (size_t i = 0; i < after.n; i++) {
        restore(&after);
        remove_file(after.names[i]);
        if (check(RAFT_CHECK_RESUME) == 0)
            then_whole(after.names[i], 0);
        for (char *c = after.names[i]; *c != '\0'; c++) {
            if (*c == '.')
                continue; /* it would become a slash */
            *c ^= 1;
            restore(&after);
            if (check(RAFT_CHECK_RESUME) == 0)
                then_whole(after.names[i], 0);
            *c ^= 1;
        }
    }
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
    then_refused("is missing or empty");
    ck_assert_int_eq(check(RAFT_CHECK_DISCARD), ERR_CORRUPT);
    ck_assert_int_eq(check(RAFT_CHECK_NEW), 0);
    done();
}
END_TEST

START_TEST(a_lost_segment_is_noticed_although_later_entries_make_up_the_number)
{
    given_log(13);
    given_older_record();
    remove_file("0000000000000005-0000000000000005");
    then_refused("a file before it is missing");
    ck_assert_int_eq(check(RAFT_CHECK_DISCARD), 0);
    ck_assert_uint_eq(load().last_index, 4);
    done();
}
END_TEST

START_TEST(discarding_keeps_what_precedes_the_damage_and_the_damaged_directory)
{
    static const struct {
        const char *prefix;
        size_t offset;
        uint64_t kept;
    } cases[] = {{"open-", 150, 6},
                 {"0000000000000005", 50, 4},
                 {"0000000000000001", 50, 9},
                 {"snapshot-2-4", 40, 9},
                 {"metadata1", 17, 9}};
    given_log(13);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        uint8_t *byte = &after.files[find(&after, cases[i].prefix, "")].data[cases[i].offset];
        CLEANUP(freep) char *promise = xasprintf("up to entry %d and", (int)cases[i].kept);
        *byte ^= 1;
        restore(&after);
        *byte ^= 1;
        then_refused(promise);
        ck_assert_msg(check(RAFT_CHECK_DISCARD) == 0, "%s", refusal.msg);
        ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%s", refusal.msg);
        struct state s = load();
        ck_assert(s.last_index == cases[i].kept && has_entries(&s, cases[i].kept));
        ck_assert_uint_gt(s.term, whole.term);
        ck_assert_uint_eq(count_files(top, "raft.damaged-"), 1);
    }
    done();
}
END_TEST

START_TEST(a_log_that_the_leader_has_shortened_or_replaced_is_not_damaged)
{
    given_log(13);
    (void)open_raft();
    ck_assert_int_eq(io->truncate(io, 7), 0);
    append(1, 3);
    take_image(&before);
    put_snapshot(20, 0);
    append(1, 3);
    take_image(&after);
    close_raft();
    restore(&before);
    ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%s", refusal.msg);
    ck_assert_uint_eq(load().last_index, 7);
    restore(&after);
    ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%s", refusal.msg);
    ck_assert_uint_eq(load().last_index, 21);
    done();
}
END_TEST

UNIT_MAIN("manager/raft/raft_check", every_flipped_byte_gives_the_whole_state_or_a_refusal,
          without_the_record_no_flipped_bit_of_the_last_write_passes_for_a_tear,
          every_truncation_of_the_last_write_gives_all_that_was_acknowledged,
          a_missing_sector_is_a_tear_only_in_a_write_that_was_not_acknowledged,
          a_zeroed_end_of_the_log_is_refused,
          a_missing_or_renamed_file_gives_the_whole_state_or_a_refusal,
          a_lost_segment_is_noticed_although_later_entries_make_up_the_number,
          discarding_keeps_what_precedes_the_damage_and_the_damaged_directory,
          a_log_that_the_leader_has_shortened_or_replaced_is_not_damaged)
