/* serial_test.c - jobs on a thread of their own, in their order, and what becomes of them at the
 * end. */
#include "agent/swarmd/network/serial.h"

#include <uv.h>

#include "common/loop.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define JOBS 100

struct numbered {
    struct serial_job job;
    int number;
    bool was_run;
};

static uv_loop_t uv;
static struct loop *loop;
static struct serial *serial;
static struct numbered jobs[JOBS];
static uv_sem_t busy, go; /* the thread has begun; it may end */
static int done[JOBS], n_done, n_canceled;
static bool is_slow;

static void on_run(void *arg, struct list *list)
{
    (void)arg;
    if (is_slow) {
        uv_sem_post(&busy);
        uv_sem_wait(&go);
    }
    LIST_FOR_EACH(n, list, struct numbered, job.link)
        n->was_run = true;
}

static void on_done(void *arg, struct serial_job *job)
{
    struct numbered *n = CONTAINER_OF(job, struct numbered, job);
    (void)arg;
    ck_assert(n->was_run != job->canceled);
    n_canceled += job->canceled;
    done[n_done++] = n->number;
}

static const struct serial_ops ops = {.run = on_run, .done = on_done};

static void given(void)
{
    ck_assert_int_eq(uv_sem_init(&busy, 0), 0);
    ck_assert_int_eq(uv_sem_init(&go, 0), 0);
    ck_assert_int_eq(uv_loop_init(&uv), 0);
    loop = loop_uv_new(&uv);
    serial = serial_new(loop, &ops, NULL);
}

static void submit(int first, int end)
{
    for (int i = first; i < end; i++) {
        jobs[i].number = i;
        serial_submit(serial, &jobs[i].job);
    }
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_serial(void)
{
    bool closed = false;
    serial_close(serial, on_closed, &closed);
    uv_sem_post(&go);
    while (!closed)
        uv_run(&uv, UV_RUN_ONCE);
    loop_free(loop);
    ck_assert_int_eq(uv_loop_close(&uv), 0);
}

START_TEST(jobs_come_back_in_their_order)
{
    given();
    submit(0, JOBS);
    while (n_done < JOBS)
        uv_run(&uv, UV_RUN_ONCE);
    for (int i = 0; i < JOBS; i++)
        ck_assert_int_eq(done[i], i);
    close_serial();
    ck_assert_int_eq(n_canceled, 0);
}
END_TEST

START_TEST(what_waits_at_the_end_is_canceled_and_comes_back_too)
{
    is_slow = true;
    given();
    submit(0, 1);
    uv_sem_wait(&busy);
    submit(1, JOBS);
    close_serial();
    ck_assert_int_eq(n_done, JOBS);
    ck_assert_int_eq(n_canceled, JOBS - 1);
    ck_assert(jobs[0].was_run);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/serial", jobs_come_back_in_their_order,
          what_waits_at_the_end_is_canceled_and_comes_back_too)
