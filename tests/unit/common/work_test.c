/* work_test.c - tests common/work.c */
#include "common/work.h"

#include <pthread.h>
#include <stdatomic.h>

#include "tests/unit/common/net/net_fixture.h"

#define WORKS 50

static pthread_t loop_thread;
static atomic_uint running, most, ran;
static unsigned done_count, done_elsewhere;

static void run(void *arg)
{
    (void)arg;
    unsigned now = atomic_fetch_add(&running, 1) + 1, seen = atomic_load(&most);
    while (now > seen && !atomic_compare_exchange_weak(&most, &seen, now))
        continue;
    if (!pthread_equal(pthread_self(), loop_thread))
        atomic_fetch_add(&ran, 1);
    sched_yield();
    atomic_fetch_sub(&running, 1);
}

static void done(void *arg)
{
    (void)arg;
    done_count++;
    done_elsewhere += !pthread_equal(pthread_self(), loop_thread);
}

START_TEST(works_run_on_other_threads_few_at_a_time_and_end_on_the_loop)
{
    net_start();
    loop_thread = pthread_self();
    for (size_t i = 0; i < WORKS; i++)
        work_start(loop, WORK_LIMITED, run, done, NULL);
    ck_assert_uint_eq(done_count, 0); /* never from inside the call */
    run_until(done_count == WORKS);
    ck_assert_uint_eq(atomic_load(&ran), WORKS);
    ck_assert_uint_le(atomic_load(&most), WORKS_MAX);
    ck_assert_uint_eq(done_elsewhere, 0);
    net_stop();
}
END_TEST

static void free_and_count(void *arg)
{
    free(arg);
    done_count++;
}

START_TEST(in_every_lane_done_may_free_the_argument)
{
    static const enum work_lane lanes[] = {WORK_POOL, WORK_LIMITED, WORK_SHORT, WORK_SHORT,
                                           WORK_THREAD};
    net_start();
    for (size_t i = 0; i < WORKS; i++)
        work_start(loop, lanes[i % (sizeof(lanes) / sizeof(lanes[0]))], run, free_and_count,
                   xmalloc(1));
    run_until(done_count == WORKS);
    ck_assert_uint_eq(atomic_load(&ran), WORKS);
    net_stop();
}
END_TEST

START_TEST(short_works_need_far_fewer_turns_than_they_are)
{
    unsigned busy_turns = 0;
    net_start();
    for (size_t i = 0; i < WORKS; i++)
        work_start(loop, WORK_SHORT, run, done, NULL);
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

static void wait_for_post(void *semaphore)
{
    uv_sem_wait(semaphore);
}

START_TEST(the_pool_is_free_while_limited_work_and_threads_wait)
{
    uv_sem_t go;
    net_start();
    ck_assert_int_eq(uv_sem_init(&go, 0), 0);
    for (size_t i = 0; i < WORKS; i++)
        work_start(loop, i % 2 == 0 ? WORK_LIMITED : WORK_THREAD, wait_for_post, done, &go);
    work_start(loop, WORK_POOL, run, done, NULL);
    run_until(done_count == 1);
    ck_assert_uint_eq(atomic_load(&ran), 1);
    for (size_t i = 0; i < WORKS; i++)
        uv_sem_post(&go);
    run_until(done_count == WORKS + 1);
    uv_sem_destroy(&go);
    net_stop();
}
END_TEST

UNIT_MAIN("common/work", works_run_on_other_threads_few_at_a_time_and_end_on_the_loop,
          in_every_lane_done_may_free_the_argument, short_works_need_far_fewer_turns_than_they_are,
          the_pool_is_free_while_limited_work_and_threads_wait)
