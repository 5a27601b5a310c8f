/* work_test.c - tests common/work.c */
#include "common/work.h"

#include <pthread.h>
#include <stdatomic.h>

#include "tests/unit/common/net/net_fixture.h"

#define WORKS 50

static pthread_t loop_thread;
static atomic_uint running, most, ran;
static unsigned done_count, done_elsewhere;

static void run(struct work *w)
{
    (void)w;
    unsigned now = atomic_fetch_add(&running, 1) + 1, seen = atomic_load(&most);
    while (now > seen && !atomic_compare_exchange_weak(&most, &seen, now))
        continue;
    if (!pthread_equal(pthread_self(), loop_thread))
        atomic_fetch_add(&ran, 1);
    sched_yield();
    atomic_fetch_sub(&running, 1);
}

static void done(struct work *w)
{
    (void)w;
    done_count++;
    done_elsewhere += !pthread_equal(pthread_self(), loop_thread);
}

START_TEST(works_run_on_other_threads_few_at_a_time_and_end_on_the_loop)
{
    static struct work works[WORKS];
    net_start();
    loop_thread = pthread_self();
    for (size_t i = 0; i < WORKS; i++)
        work_start(&works[i], loop, run, done);
    ck_assert_uint_eq(done_count, 0); /* never from inside the call */
    run_until(done_count == WORKS);
    ck_assert_uint_eq(atomic_load(&ran), WORKS);
    ck_assert_uint_le(atomic_load(&most), WORKS_MAX);
    ck_assert_uint_eq(done_elsewhere, 0);
    net_stop();
}
END_TEST

static void free_and_count(struct work *w)
{
    free(w);
    done_count++;
}

START_TEST(a_work_may_be_freed_by_its_done)
{
    net_start();
    for (size_t i = 0; i < WORKS; i++)
        work_start(xcalloc(1, sizeof(struct work)), loop, run, free_and_count);
    run_until(done_count == WORKS);
    net_stop();
}
END_TEST

START_TEST(short_works_need_far_fewer_turns_than_they_are)
{
    unsigned busy_turns = 0;
    net_start();
    for (size_t i = 0; i < WORKS; i++)
        work_start_short(xcalloc(1, sizeof(struct work)), loop, run, free_and_count);
    while (done_count < WORKS) {
        unsigned before = done_count;
        uv_run(&uv, UV_RUN_ONCE);
        busy_turns += done_count > before;
    }
    ck_assert_uint_eq(atomic_load(&ran), WORKS);
    ck_assert_uint_le(busy_turns, WORKS_MAX + WORKS / WORK_BATCH_MAX);
    net_stop();
}
END_TEST

UNIT_MAIN("common/work", works_run_on_other_threads_few_at_a_time_and_end_on_the_loop,
          a_work_may_be_freed_by_its_done, short_works_need_far_fewer_turns_than_they_are)
