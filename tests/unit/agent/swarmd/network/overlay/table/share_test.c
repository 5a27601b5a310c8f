/* share_test.c - tests agent/swarmd/network/overlay/table/share.c. */
#include "agent/swarmd/network/overlay/table/share.h"

#include "tests/lib/unit.h"

#define OTHERS_FROM 10000

static struct numbers turns_of(uint32_t n_sharers, unsigned percent, uint32_t n_others)
{
    struct numbers sharers = {0}, others = {0}, turns = {0};
    for (uint32_t i = 0; i < n_sharers; i++)
        numbers_push(&sharers, i);
    for (uint32_t i = 0; i < n_others; i++)
        numbers_push(&others, OTHERS_FROM + i);
    share_turns(&sharers, percent, &others, &turns);
    numbers_done(&sharers);
    numbers_done(&others);
    return turns;
}

static size_t count_within(const struct numbers *turns, uint32_t from, uint32_t to)
{
    size_t n = 0;
    for (size_t i = 0; i < turns->n; i++)
        n += turns->v[i] >= from && turns->v[i] < to;
    return n;
}

static void then_turns(uint32_t n_sharers, unsigned percent, uint32_t n_others, size_t all,
                       size_t theirs)
{
    struct numbers turns = turns_of(n_sharers, percent, n_others);
    ck_assert_uint_eq(turns.n, all);
    ck_assert_uint_eq(count_within(&turns, 0, OTHERS_FROM), theirs);
    numbers_done(&turns);
}

START_TEST(a_side_without_a_share_has_no_turn_unless_it_is_alone)
{
    then_turns(3, 0, 4, 4, 0);
    then_turns(3, 100, 4, 3, 3);
    then_turns(3, 0, 0, 3, 3);
    then_turns(0, 100, 4, 4, 0);
    then_turns(0, 50, 0, 0, 0);
}
END_TEST

START_TEST(the_list_is_as_short_as_an_even_one_can_be)
{
    then_turns(1, 10, 9, 10, 1);
    then_turns(1, 10, 10, 100, 10);
    then_turns(1, 50, 2, 4, 2);
    then_turns(300, 10, 3000, 3300, 330);
}
END_TEST

START_TEST(every_share_is_exact_and_a_side_s_tasks_are_equal)
{
    for (unsigned percent = 1; percent < 100; percent++) {
        struct numbers turns = turns_of(7, percent, 13);
        size_t theirs = count_within(&turns, 0, OTHERS_FROM);
        ck_assert_uint_le(turns.n, SHARE_TURNS_MAX);
        ck_assert_uint_eq(theirs * 100, turns.n * percent);
        ck_assert_uint_le(count_within(&turns, 0, 1) - count_within(&turns, 6, 7), 1);
        ck_assert_uint_le(count_within(&turns, OTHERS_FROM, OTHERS_FROM + 1) -
                              count_within(&turns, OTHERS_FROM + 12, OTHERS_FROM + 13),
                          1);
        numbers_done(&turns);
    }
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/table/share",
          a_side_without_a_share_has_no_turn_unless_it_is_alone,
          the_list_is_as_short_as_an_even_one_can_be,
          every_share_is_exact_and_a_side_s_tasks_are_equal)
