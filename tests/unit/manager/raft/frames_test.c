/* frames_test.c - tests manager/raft/frames.c */
#include "manager/raft/frames.h"

#include <raft.h>
#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static struct frames f;
static struct buf passed, sent;
static struct err why;

static void on_pass(void *arg, const uint8_t *p, size_t n)
{
    (void)arg;
    buf_add(&passed, p, n);
}

static void add(uint64_t v)
{
    buf_add(&sent, &v, sizeof(v));
}

static void begin(uint64_t type, uint64_t header_len)
{
    buf_done(&sent);
    add(type);
    add(header_len);
}

/* `n` entries of `bytes` each, all sound. */
static void append_entries(uint64_t n, uint32_t bytes)
{
    begin(RAFT_IO_APPEND_ENTRIES, 48 + 16 * n);
    for (int i = 0; i < 4; i++)
        add(7);
    add(n);
    for (uint64_t i = 0; i < n; i++) {
        uint8_t entry[16] = {1, [8] = RAFT_COMMAND};
        memcpy(entry + 12, &bytes, sizeof(bytes));
        buf_add(&sent, entry, sizeof(entry));
    }
    add(0);
    memset(buf_reserve(&sent, n * bytes), 'x', n * bytes);
    sent.len += n * bytes;
}

static void install_snapshot(uint64_t bytes)
{
    static const uint8_t conf[] = {1, 1, 0, 0, 0, 0, 0, 0, 0, /* one server */
                                   5, 0, 0, 0, 0, 0, 0, 0, 'n', ':', 0, RAFT_VOTER, 0, 0, 0};
    begin(RAFT_IO_INSTALL_SNAPSHOT, 56 + sizeof(conf));
    for (int i = 0; i < 4; i++)
        add(7);
    add(sizeof(conf));
    buf_add(&sent, conf, sizeof(conf));
    add(bytes);
    add(0);
}

/* Feeds what was put together, in pieces of `step` bytes. */
static int feed(size_t step)
{
    int rv = 0;
    frames_done(&f);
    f = (struct frames){0};
    buf_done(&passed);
    for (size_t at = 0; at < sent.len && rv == 0; at += step)
        rv = frames_feed(&f, sent.data + at, sent.len - at < step ? sent.len - at : step, on_pass,
                         NULL, &why);
    return rv;
}

static void done(void)
{
    frames_done(&f);
    buf_done(&passed);
    buf_done(&sent);
}

START_TEST(sound_messages_pass_unchanged_in_pieces_of_any_size)
{
    append_entries(3, 24);
    struct buf all = {0};
    buf_add(&all, sent.data, sent.len);
    install_snapshot(40);
    buf_add(&all, sent.data, sent.len);
    buf_add(&all, "0123456789012345678901234567890123456789", 40);
    begin(RAFT_IO_TIMEOUT_NOW, 24);
    add(1), add(2), add(3);
    buf_add(&all, sent.data, sent.len);
    append_entries(0, 0);
    buf_add(&all, sent.data, sent.len);
    buf_done(&sent);
    sent = all;
    for (size_t step = 1; step <= sent.len; step++) {
        ck_assert_msg(feed(step) == 0, "pieces of %zu: %s", step, why.msg);
        ck_assert_uint_eq(passed.len, sent.len);
        ck_assert_mem_eq(passed.data, sent.data, sent.len);
    }
    done();
}
END_TEST

static void then_refused(const char *words)
{
    ck_assert_msg(feed(sent.len) == ERR_CORRUPT, "%s was taken", words);
    ck_assert_msg(strstr(why.msg, words) != NULL, "%s", why.msg);
    ck_assert_uint_eq(passed.len, 0); /* libraft sees none of it */
    ck_assert_int_eq(feed(1), ERR_CORRUPT);
    ck_assert_uint_eq(passed.len, 0);
}

static void patch(size_t at, uint64_t v)
{
    memcpy(sent.data + at, &v, sizeof(v));
}

START_TEST(types_and_lengths_that_libraft_would_trust_are_refused)
{
    begin(0, 24);
    then_refused("type 0");
    begin(7, 24);
    then_refused("type 7");
    begin(UINT64_C(0x10001), 48); /* cut to 16 bits it would be an AppendEntries */
    then_refused("type 65537");
    begin(RAFT_IO_TIMEOUT_NOW, 0);
    then_refused("header of 0 bytes");
    begin(RAFT_IO_REQUEST_VOTE, 8);
    then_refused("header of 8 bytes");
    begin(RAFT_IO_APPEND_ENTRIES, UINT64_MAX);
    then_refused("header of 18446744073709551615 bytes");
    begin(RAFT_IO_INSTALL_SNAPSHOT, 1 << 20);
    then_refused("header of 1048576 bytes");
    begin(RAFT_IO_APPEND_ENTRIES_RESULT, 20);
    then_refused("header of 20 bytes");
    done();
}
END_TEST

START_TEST(entries_that_are_not_there_are_refused)
{
    const size_t count_at = 16 + 32, first = 16 + 40;
    append_entries(2, 16);
    patch(count_at, 4);
    then_refused("claims 4 entries");
    append_entries(2, 16);
    patch(count_at, 1); /* and bytes that nobody claims */
    then_refused("claims 1 entries");
    append_entries(2, 16);
    patch(count_at, UINT64_C(1) << 60); /* times 16 it is nothing */
    then_refused("entries");
    append_entries(2, 16);
    sent.data[first + 8] = 9;
    then_refused("an entry of type 9");
    append_entries(1, 8);
    sent.data[first + 12] = 9;
    then_refused("an entry of 9 bytes");
    append_entries(1, 8);
    sent.data[first + 12] = 0;
    then_refused("an entry of 0 bytes");
    append_entries(1, 8);
    sent.data[first + 15] = 0x80;
    then_refused("an entry of 2147483656 bytes");
    done();
}
END_TEST

START_TEST(a_configuration_that_is_none_and_a_snapshot_without_end_are_refused)
{
    const size_t len_at = 16 + 32, conf_at = 16 + 40;
    install_snapshot(40);
    patch(len_at, 1000);
    then_refused("claims a configuration of 1000");
    install_snapshot(40);
    patch(len_at, UINT64_MAX - 7);
    then_refused("claims a configuration of");
    install_snapshot(40);
    patch(conf_at + 1, 2); /* servers */
    then_refused("an invalid configuration");
    install_snapshot(40);
    patch(conf_at + 1, UINT64_MAX);
    then_refused("an invalid configuration");
    install_snapshot(40);
    sent.data[conf_at + 20] = 77; /* role */
    then_refused("an invalid configuration");
    install_snapshot(0);
    then_refused("InstallSnapshot of 0 bytes");
    install_snapshot(UINT64_C(1) << 40);
    then_refused("InstallSnapshot of 1099511627776 bytes");
    done();
}
END_TEST

START_TEST(noise_is_refused_or_waited_for_and_never_passed_beyond_what_it_claims)
{
    uint32_t x = 1;
    for (int round = 0; round < 20000; round++) {
        append_entries((uint64_t)round % 3, 8);
        for (int i = 0; i < 1 + round % 4; i++) {
            x = x * 1664525 + 1013904223;
            sent.data[(x >> 8) % sent.len] ^= (uint8_t)(1u << (x >> 4) % 8);
        }
        (void)feed(1 + x % 97);
        ck_assert_uint_le(passed.len, sent.len);
    }
    done();
}
END_TEST

UNIT_MAIN("manager/raft/frames", sound_messages_pass_unchanged_in_pieces_of_any_size,
          types_and_lengths_that_libraft_would_trust_are_refused,
          entries_that_are_not_there_are_refused,
          a_configuration_that_is_none_and_a_snapshot_without_end_are_refused,
          noise_is_refused_or_waited_for_and_never_passed_beyond_what_it_claims)
