/* turnstile_test.c - tests common/net/turnstile.c */
#include "common/net/turnstile.h"

#include <stdio.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

#define INSIDE 8 /* four of one address, if it comes alone */
#define LINE   8

static struct turnstile t;
static struct turnstile_place places[64];
static size_t n_places;

static struct ip address(const char *s)
{
    struct ip ip;
    ck_assert(ip_parse(s, &ip));
    return ip;
}

/* True: inside. */
static bool enter(const char *from)
{
    ck_assert(n_places < ARRAY_SIZE(places));
    return turnstile_enter(&t, &places[n_places++], address(from));
}

static void leave(size_t nth)
{
    turnstile_leave(&t, &places[nth]);
}

static ptrdiff_t nth(const struct turnstile_place *p)
{
    return p != NULL ? p - places : -1;
}

static ptrdiff_t next(void)
{
    return nth(turnstile_next(&t));
}

static ptrdiff_t excess(void)
{
    return nth(turnstile_excess(&t));
}

static void start(void)
{
    turnstile_init(&t, INSIDE, LINE, 7);
}

/* All leave: nothing may be left behind. */
static void end(void)
{
    for (size_t i = 0; i < n_places; i++)
        leave(i);
    ck_assert_uint_eq(t.parties.len, 0);
    turnstile_done(&t);
}

START_TEST(one_address_leaves_half_of_the_places_to_others)
{
    start();
    for (int i = 0; i < 4; i++)
        ck_assert(enter("10.0.0.1"));
    ck_assert(!enter("10.0.0.1"));
    ck_assert_int_eq(next(), -1); /* there is room, but not for this one */
    ck_assert(enter("10.0.0.2"));
    end();
}
END_TEST

START_TEST(who_comes_after_crowds_of_four_addresses_goes_in)
{
    static const char *const crowds[] = {"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"};
    turnstile_init(&t, 32, LINE, 7);
    for (size_t i = 0; i < ARRAY_SIZE(crowds); i++)
        while (enter(crowds[i]))
            ;
    ck_assert(enter("10.0.0.5"));
    end();
}
END_TEST

START_TEST(in_a_full_line_the_largest_crowd_makes_way)
{
    start();
    for (int i = 0; i < 4 + LINE; i++) /* the last of them is 11 */
        (void)enter("10.0.0.1");
    ck_assert_int_eq(excess(), -1);
    (void)enter("10.0.0.1"); /* 12 */
    ck_assert_int_eq(excess(), 12);
    ck_assert_int_eq(excess(), -1);
    ck_assert(enter("10.0.0.2"));
    ck_assert(enter("10.0.0.2"));
    for (int i = 0; i < 4; i++) { /* 15 to 18, until both have as many in the line */
        ck_assert(!enter("10.0.0.2"));
        ck_assert_int_eq(excess(), 11 - i);
    }
    (void)enter("10.0.0.2");
    ck_assert_int_eq(excess(), 19);
    ck_assert_int_eq(excess(), -1);
    end();
}
END_TEST

START_TEST(where_all_are_equal_who_waits_stays)
{
    start();
    for (int i = 0; i < INSIDE + LINE + 1; i++) {
        char from[32];
        snprintf(from, sizeof(from), "10.0.1.%d", i);
        ck_assert_int_eq(enter(from), i < INSIDE);
    }
    ck_assert_int_eq(excess(), INSIDE + LINE);
    end();
}
END_TEST

START_TEST(who_leaves_makes_room_for_the_next_of_the_same_address)
{
    start();
    for (int i = 0; i < 6; i++)
        (void)enter("10.0.0.1");
    leave(0);
    ck_assert_int_eq(next(), 4);
    ck_assert_int_eq(next(), -1);
    leave(1);
    ck_assert_int_eq(next(), 5);
    end();
}
END_TEST

START_TEST(addresses_take_turns)
{
    start();
    for (int i = 0; i < INSIDE; i++) {
        char from[32];
        snprintf(from, sizeof(from), "10.0.0.%d", i);
        ck_assert(enter(from));
    }
    (void)enter("10.0.0.0"); /* 8 */
    (void)enter("10.0.0.0"); /* 9 */
    (void)enter("10.0.0.9"); /* 10 */
    leave(1);
    ck_assert_int_eq(next(), 10); /* the first caller has one inside: not the last free place */
    leave(0);
    ck_assert_int_eq(next(), 8);
    leave(2);
    ck_assert_int_eq(next(), -1);
    leave(3);
    ck_assert_int_eq(next(), 9);
    end();
}
END_TEST

START_TEST(who_gives_up_in_the_line_is_not_called)
{
    start();
    for (int i = 0; i < 6; i++)
        (void)enter("10.0.0.1");
    leave(4);
    leave(0);
    ck_assert_int_eq(next(), 5);
    leave(4); /* twice is harmless */
    end();
}
END_TEST

START_TEST(a_64_of_ipv6_is_one_address)
{
    start();
    for (int i = 0; i < 4; i++) {
        char from[32];
        snprintf(from, sizeof(from), "fd00::%d", i);
        ck_assert(enter(from));
    }
    ck_assert(!enter("fd00::9"));
    ck_assert(enter("fd00:0:0:1::9"));
    end();
}
END_TEST

UNIT_MAIN("common/turnstile", one_address_leaves_half_of_the_places_to_others,
          who_comes_after_crowds_of_four_addresses_goes_in,
          in_a_full_line_the_largest_crowd_makes_way, where_all_are_equal_who_waits_stays,
          who_leaves_makes_room_for_the_next_of_the_same_address, addresses_take_turns,
          who_gives_up_in_the_line_is_not_called, a_64_of_ipv6_is_one_address)
