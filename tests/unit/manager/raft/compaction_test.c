/* compaction_test.c - tests the decision of manager/raft/compaction.c. The story `burst` of
 * tests/sim tests the rest. */
#include "manager/raft/compaction.h"

#include "tests/lib/unit.h"

#define MIB (UINT64_C(1) << 20)

/* Each entry adds `growth` bytes to the state. Returns the bytes of all snapshots. */
static uint64_t load(struct log_size *size, uint64_t entries, uint64_t entry_bytes, uint64_t growth,
                     unsigned *ret_snapshots)
{
    uint64_t written = 0;
    *ret_snapshots = 0;
    for (uint64_t i = 0; i < entries; i++) {
        size->entries++;
        size->bytes += entry_bytes;
        size->state_bytes += growth;
        if (!compaction_is_due(size, false))
            continue;
        written += size->state_bytes;
        ++*ret_snapshots;
        size->entries = size->bytes = 0;
    }
    return written;
}

START_TEST(loading_a_million_tasks_takes_few_snapshots)
{
    struct log_size size = {0};
    unsigned snapshots;
    uint64_t written = load(&size, 1500, 170000, 70 * MIB / 1500, &snapshots);
    ck_assert_uint_le(snapshots, 3);
    ck_assert_uint_le(written, UINT64_C(1500) * 170000 / 2);
}
END_TEST

START_TEST(small_entries_compact_a_small_state_but_not_a_large_one)
{
    unsigned snapshots;
    (void)load(&(struct log_size){.state_bytes = 50000}, 100000, 136, 0, &snapshots);
    ck_assert_uint_eq(snapshots, 100000 / 8192);
    (void)load(&(struct log_size){.state_bytes = 70 * MIB}, 100000, 136, 0, &snapshots);
    ck_assert_uint_eq(snapshots, 0);
}
END_TEST

START_TEST(a_quiet_manager_keeps_less_than_20_mb_of_log)
{
    struct log_size size = {
        .entries = 60, .bytes = 11 * MIB, .trailing_bytes = 4 * MIB, .state_bytes = 70 * MIB};
    ck_assert(!compaction_is_due(&size, true));
    size.bytes = 12 * MIB;
    ck_assert(compaction_is_due(&size, true));
    ck_assert(!compaction_is_due(&size, false));
}
END_TEST

UNIT_MAIN("manager/raft/compaction", loading_a_million_tasks_takes_few_snapshots,
          small_entries_compact_a_small_state_but_not_a_large_one,
          a_quiet_manager_keeps_less_than_20_mb_of_log)
