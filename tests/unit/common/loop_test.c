/* loop_test.c - tests common/loop.c */
#include "common/loop.h"

#include <uv.h>

#include "tests/lib/unit.h"

static char story[64];
static size_t said;

static void say_a(struct timer *t)
{
    (void)t;
    story[said++] = 'a';
}

static void say_b(struct timer *t)
{
    (void)t;
    story[said++] = 'b';
}

static void again(struct timer *t)
{
    said++;
    timer_start(t, 0);
}

START_TEST(timers_fire_in_order_of_time_then_of_start)
{
    struct loop *l = loop_manual_new(1, 0);
    struct timer a, b, c;
    timer_init(&a, l, say_a);
    timer_init(&b, l, say_b);
    timer_init(&c, l, say_a);
    timer_start(&b, 5);
    timer_start(&a, 5);
    timer_start(&c, 4);
    loop_manual_advance(l, 4);
    ck_assert_str_eq(story, "a");
    loop_manual_advance(l, 1);
    ck_assert_str_eq(story, "aba");
    ck_assert_uint_eq(loop_now_ms(l), 5);
    ck_assert_int_eq(loop_wall_ns(l), 5000000);
    loop_free(l);
}
END_TEST

START_TEST(a_stopped_timer_does_not_fire)
{
    struct loop *l = loop_manual_new(1, 0);
    struct timer a, b;
    timer_init(&a, l, say_a);
    timer_init(&b, l, say_b);
    timer_start(&a, 1);
    timer_start(&b, 2);
    timer_stop(&a);
    loop_manual_advance(l, 10);
    ck_assert_str_eq(story, "b");
    loop_free(l);
}
END_TEST

static void on_keep(uv_timer_t *t)
{
    uv_stop(t->loop);
}

static void stop_uv(struct timer *t)
{
    uv_stop(loop_uv(t->loop));
}

START_TEST(a_timer_that_restarts_itself_does_not_starve_libuv)
{
    uv_loop_t uv;
    uv_loop_init(&uv);
    struct loop *l = loop_uv_new(&uv);
    struct timer spin, stop;
    timer_init(&spin, l, again);
    timer_init(&stop, l, stop_uv);
    timer_start(&stop, 0);
    timer_start(&spin, 0);
    uv_timer_t keep; /* something that keeps the loop alive: our timers do not */
    uv_timer_init(&uv, &keep);
    uv_timer_start(&keep, on_keep, 1000, 0);
    uv_run(&uv, UV_RUN_DEFAULT);
    ck_assert(said > 0);
    timer_stop(&spin);
    uv_close((uv_handle_t *)&keep, NULL);
    loop_free(l);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
}
END_TEST

static void burn(struct timer *t)
{
    uint64_t end_ns = uv_hrtime() + UINT64_C(30000000);
    while (uv_hrtime() < end_ns)
        continue;
    said++;
    (void)t;
}

START_TEST(a_loop_knows_its_longest_turn)
{
    uv_loop_t uv;
    uv_loop_init(&uv);
    struct loop *l = loop_uv_new(&uv);
    struct timer slow;
    uv_timer_t keep;
    uv_timer_init(&uv, &keep);
    uv_timer_start(&keep, on_keep, 1000, 1000);
    uv_run(&uv, UV_RUN_NOWAIT); /* the time before the first wait is not measured */
    timer_init(&slow, l, burn);
    timer_start(&slow, 0);
    while (said == 0)
        uv_run(&uv, UV_RUN_NOWAIT);
    uv_run(&uv, UV_RUN_NOWAIT); /* a turn is measured when the next wait begins */
    ck_assert_uint_eq(said, 1);
    ck_assert_uint_ge(loop_busy_ms_max(l), 25); /* the clocks of libuv are coarse */
    ck_assert_uint_eq(loop_busy_ms_max(l), 0);
    uv_close((uv_handle_t *)&keep, NULL);
    loop_free(l);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
}
END_TEST

START_TEST(who_looks_on_the_beat_wakes_the_loop_with_the_others)
{
    struct loop *l = loop_manual_new(1, 0);
    struct timer a, b;
    timer_init(&a, l, say_a);
    timer_init(&b, l, say_b);
    loop_manual_advance(l, 300);
    timer_start_beat(&a, 1000);
    loop_manual_advance(l, 600);
    timer_start_beat(&b, 1000);
    ck_assert_uint_eq(loop_next_due_ms(l), 1000);
    loop_manual_advance(l, 100);
    ck_assert_str_eq(story, "ab");
    timer_start_beat(&a, 1000); /* now is a beat: the next one is meant */
    ck_assert_uint_eq(loop_next_due_ms(l), 2000);
    loop_free(l);
}
END_TEST

static struct loop *cancelling;
static struct defer d1, d2;

static void first(struct defer *d)
{
    (void)d;
    story[said++] = '1';
    defer_cancel(&d2);
}

static void second(struct defer *d)
{
    (void)d;
    story[said++] = '2';
}

START_TEST(a_deferred_call_can_cancel_the_next)
{
    cancelling = loop_manual_new(1, 0);
    defer_init(&d1, cancelling, first);
    defer_init(&d2, cancelling, second);
    defer_call(&d1);
    defer_call(&d2);
    defer_call(&d1);
    loop_manual_run_deferred(cancelling);
    ck_assert_str_eq(story, "1");
    loop_free(cancelling);
}
END_TEST

UNIT_MAIN("common/loop", timers_fire_in_order_of_time_then_of_start, a_stopped_timer_does_not_fire,
          who_looks_on_the_beat_wakes_the_loop_with_the_others,
          a_timer_that_restarts_itself_does_not_starve_libuv, a_loop_knows_its_longest_turn,
          a_deferred_call_can_cancel_the_next)
