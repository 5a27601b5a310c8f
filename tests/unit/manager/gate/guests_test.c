/* guests_test.c - tests manager/gate/guests.c */
#include "manager/gate/guests.h"

#include "tests/lib/unit.h"

static const struct id a = {.b = {1}}, b = {.b = {2}};

START_TEST(the_oldest_connection_of_a_node_makes_way_for_its_latest)
{
    struct guests gs;
    struct guest_connection c[GUEST_CONNECTIONS_MAX + 2] = {0}, of_b = {0};
    guests_init(&gs, 1);
    for (size_t i = 0; i < GUEST_CONNECTIONS_MAX; i++)
        ck_assert_ptr_null(guests_enter(&gs, a, &c[i]));
    ck_assert_ptr_null(guests_enter(&gs, b, &of_b));
    ck_assert_ptr_eq(guests_enter(&gs, a, &c[GUEST_CONNECTIONS_MAX]), &c[0]);
    ck_assert_ptr_null(c[0].guest);
    guests_leave(&c[0]); /* has no place to give back */
    guests_leave(&c[2]);
    ck_assert_ptr_null(guests_enter(&gs, a, &c[GUEST_CONNECTIONS_MAX + 1]));
    ck_assert_ptr_eq(guests_enter(&gs, a, &c[2]), &c[1]);
    guests_forget(&gs, a);
    for (size_t i = 0; i < ARRAY_SIZE(c); i++)
        ck_assert_ptr_null(c[i].guest);
    ck_assert_ptr_nonnull(of_b.guest);
    guests_leave(&of_b);
    guests_done(&gs);
}
END_TEST

static unsigned renewals_at(struct guest_connection *c, uint64_t now_ms)
{
    unsigned n = 0;
    while (guest_may_renew(c, now_ms))
        n++;
    return n;
}

START_TEST(renewals_that_were_used_up_come_back_one_a_minute)
{
    struct guests gs;
    struct guest_connection c = {0}, again = {0};
    uint64_t now_ms = 5 * GUEST_RENEWAL_MS;
    guests_init(&gs, 1);
    guests_enter(&gs, a, &c);
    ck_assert_uint_eq(renewals_at(&c, now_ms), GUEST_RENEWALS_MAX);
    guests_leave(&c);
    ck_assert(!guest_may_renew(&c, now_ms));
    guests_enter(&gs, a, &again); /* to come again does not help */
    ck_assert_uint_eq(renewals_at(&again, now_ms + GUEST_RENEWAL_MS - 1), 0);
    ck_assert_uint_eq(renewals_at(&again, now_ms + GUEST_RENEWAL_MS + 5), 1);
    ck_assert_uint_eq(renewals_at(&again, now_ms + 2 * GUEST_RENEWAL_MS), 1);
    ck_assert_uint_eq(renewals_at(&again, now_ms + 5 * GUEST_RENEWAL_MS), 3);
    ck_assert_uint_eq(renewals_at(&again, now_ms + 500 * GUEST_RENEWAL_MS), GUEST_RENEWALS_MAX);
    guests_leave(&again);
    guests_done(&gs);
}
END_TEST

START_TEST(who_loses_its_line_every_second_may_always_come_back_and_no_faster_for_long)
{
    struct guests gs;
    struct guest_connection c = {0};
    uint64_t now_ms = 5000;
    unsigned n = 0;
    guests_init(&gs, 1);
    guests_enter(&gs, a, &c);
    for (int i = 0; i < 1000; i++, now_ms += 700)
        ck_assert(guest_may_begin_session(&c, now_ms));
    now_ms += 60000;
    for (int i = 0; i < 8000; i++)
        n += guest_may_begin_session(&c, now_ms + (uint64_t)i / 8); /* for a second */
    ck_assert_uint_eq(n, GUEST_SESSIONS_MAX + 1);
    ck_assert(guest_may_renew(&c, now_ms)); /* is counted for itself */
    guests_leave(&c);
    guests_done(&gs);
}
END_TEST

UNIT_MAIN("manager/gate/guests", the_oldest_connection_of_a_node_makes_way_for_its_latest,
          renewals_that_were_used_up_come_back_one_a_minute,
          who_loses_its_line_every_second_may_always_come_back_and_no_faster_for_long)
