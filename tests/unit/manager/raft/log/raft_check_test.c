/* raft_check_test.c - tests manager/raft/log/raft_check.c on a directory that libraft has written,
 * and lets libraft load whatever the check accepts. */
#include "manager/raft/log/raft_check.h"

#include "tests/unit/manager/raft/raft_dir.h"

static size_t n_refused;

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

/* `before` has the closed segments 6-9, 10 and 11, and the record of a truncation at `index` that
 * libraft has not begun. `after` has its result, and one new entry. */
static void given_truncation(raft_index index)
{
    given_log(13);
    for (int i = 0; i < 2; i++) {
        (void)open_raft();
        append(1, 3);
        close_raft();
    }
    (void)open_raft();
    take_image(&before);
    ck_assert_int_eq(io->truncate(io, index), 0);
    struct buf *record = &before.files[find(&before, ACKNOWLEDGED_FILE, "")];
    CLEANUP(freep) char *path = xasprintf("%s/" ACKNOWLEDGED_FILE, dir);
    record->len = 0;
    ck_assert_int_eq(fs_read_file(AT_FDCWD, path, 4096, record, NULL), 0);
    append(1, 3);
    take_image(&after);
    close_raft();
}

static void put_later_file(const char *prefix, const char *suffix)
{
    size_t i = find(&after, prefix, suffix);
    put_file(after.names[i], after.files[i].data, after.files[i].len);
}

static const char *const truncated[] = {"0000000000000006-0000000000000009",
                                        "0000000000000010-0000000000000010",
                                        "0000000000000011-0000000000000011"};

/* libraft writes the shortened segment, then deletes the old ones, oldest first. */
static void then_each_step_of_a_truncation_loads(raft_index index)
{
    given_truncation(index);
    for (size_t deleted = index == 6; deleted <= ARRAY_SIZE(truncated); deleted++) {
        restore(&before);
        if (index > 6)
            put_later_file("0000000000000006", "");
        for (size_t i = 0; i < deleted; i++)
            remove_file(truncated[i]);
        ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%zu deleted: %s", deleted, refusal.msg);
        ck_assert_uint_eq(count_files(dir, "torn-"), ARRAY_SIZE(truncated) - deleted);
        struct state s = load();
        ck_assert(s.last_index == index - 1 && has_entries(&s, index - 1));
    }
    done();
}

START_TEST(a_truncation_inside_a_segment_is_finished_after_a_power_cut)
{
    then_each_step_of_a_truncation_loads(8);
}
END_TEST

START_TEST(a_truncation_between_segments_is_finished_after_a_power_cut)
{
    then_each_step_of_a_truncation_loads(6);
}
END_TEST

START_TEST(a_truncation_explains_no_other_gap)
{
    given_truncation(10);
    restore(&before);
    remove_file(truncated[0]);
    then_refused("up to entry 9, is missing");

    restore(&before); /* nothing is appended before a truncation has finished */
    remove_file(truncated[1]);
    put_later_file("open-", "");
    then_refused("up to entry 10, is missing");
    done();
}
END_TEST

/* libraft writes the leader's snapshot, then deletes the segments that it replaces. */
START_TEST(an_installed_snapshot_replaces_the_log_after_a_power_cut)
{
    static const uint8_t unused[SPARE_BYTES];
    given_log(13);
    (void)open_raft();
    take_image(&before);
    put_snapshot(20, 0);
    take_image(&after);
    close_raft();
    restore(&before);
    put_later_file("snapshot-2-20", "");
    put_later_file("snapshot-2-20", ".meta");
    put_file("open-1", unused, sizeof(unused));

    ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%s", refusal.msg);
    ck_assert_uint_eq(open_raft().last_index, 20);
    append(1, 3);
    take_image(&after);
    close_raft();
    restore(&after);
    ck_assert_msg(check(RAFT_CHECK_RESUME) == 0, "%s", refusal.msg);
    ck_assert_uint_eq(load().last_index, 21);
    done();
}
END_TEST

/* Reading this file at offset 0 fails with EIO. */
#define UNREADABLE "/proc/self/mem"
#define MINUTE_NS  (INT64_C(60) * 1000000000)

static void given_link(const char *name, const char *target)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    remove_file(name);
    ck_assert_int_eq(symlink(target, path), 0);
}

static void then_start_fails(const char *name, int64_t now_ns, int code)
{
    int rv = raft_check(dir, &keys, RAFT_CHECK_RESUME, now_ns, &refusal);
    ck_assert_msg(rv == code && strstr(refusal.msg, name) != NULL, "%s: %d, %s", name, rv,
                  refusal.msg);
    ck_assert_uint_eq(count_files(dir, ""), after.n);
}

START_TEST(a_read_error_fails_the_start_and_is_no_damage)
{
    static const char *const files[][2] = {{"open-", ""},        {"0000000000000005", ""},
                                           {"snapshot-2-4", ""}, {"snapshot-2-4", ".meta"},
                                           {"metadata1", ""},    {ACKNOWLEDGED_FILE, ""}};
    given_log(13);
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        const char *name = after.names[find(&after, files[i][0], files[i][1])];
        restore(&after);
        given_link(name, name); /* ELOOP stands for all errors that say nothing about the file */
        then_start_fails(name, 1, ERR_IO);
        then_start_fails(name, 10 * MINUTE_NS, ERR_IO);
        given_link(name, UNREADABLE);
        then_start_fails(name, 1, ERR_IO);
        ck_assert_int_eq(check(RAFT_CHECK_DISCARD), ERR_IO);
    }
    done();
}
END_TEST

START_TEST(a_file_that_the_disk_fails_to_read_for_a_minute_is_damaged)
{
    given_log(13);
    const char *name = after.names[find(&after, "open-", "")];
    given_link(name, UNREADABLE);
    then_start_fails(name, MINUTE_NS, ERR_IO);
    remove_file(name);
    put_later_file(name, "");
    ck_assert_int_eq(check(RAFT_CHECK_RESUME), 0); /* the time begins anew after this */

    given_link(name, UNREADABLE);
    then_start_fails(name, 5 * MINUTE_NS, ERR_IO);
    then_start_fails(name, 6 * MINUTE_NS - 1, ERR_IO);
    then_start_fails(name, 6 * MINUTE_NS, ERR_CORRUPT);
    ck_assert_int_eq(raft_check(dir, &keys, RAFT_CHECK_DISCARD, 7 * MINUTE_NS, &refusal), 0);
    ck_assert_uint_eq(load().last_index, 5);
    done();
}
END_TEST

UNIT_MAIN("manager/raft/log/raft_check", every_flipped_byte_gives_the_whole_state_or_a_refusal,
          without_the_record_no_flipped_bit_of_the_last_write_passes_for_a_tear,
          every_truncation_of_the_last_write_gives_all_that_was_acknowledged,
          a_missing_sector_is_a_tear_only_in_a_write_that_was_not_acknowledged,
          a_zeroed_end_of_the_log_is_refused,
          a_missing_or_renamed_file_gives_the_whole_state_or_a_refusal,
          a_lost_segment_is_noticed_although_later_entries_make_up_the_number,
          discarding_keeps_what_precedes_the_damage_and_the_damaged_directory,
          a_log_that_the_leader_has_shortened_or_replaced_is_not_damaged,
          a_truncation_inside_a_segment_is_finished_after_a_power_cut,
          a_truncation_between_segments_is_finished_after_a_power_cut,
          a_truncation_explains_no_other_gap,
          an_installed_snapshot_replaces_the_log_after_a_power_cut,
          a_read_error_fails_the_start_and_is_no_damage,
          a_file_that_the_disk_fails_to_read_for_a_minute_is_damaged)
