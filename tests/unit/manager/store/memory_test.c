/* What a task costs: memory with all indices, time to apply, bytes in a snapshot. Times are printed
 * and gate nothing; sizes do not depend on the machine. STORE_TASKS=1000000 for a large run. */
#include "tests/lib/unit.h"

#include <malloc.h>
#include <stdio.h>
#include <time.h>

#include "common/buf.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/lib/given.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define IS_SANITIZED 1
#else
#define IS_SANITIZED 0
#endif

#define NODES    1000
#define SERVICES 100

static double seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static size_t heap_bytes(void)
{
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

static Change *flush(struct given *g, Change *c, bool force)
{
    if (!force && change_bytes(c) < CHANGE_BYTES_GOOD)
        return c;
    given_update(g, c);
    return given_change(g);
}

/* Creates, allocates, assigns and reports running `n` tasks, each with a container and two
 * addresses of its own. */
static void fill(struct given *g, size_t n, const struct id *services, const struct id *nodes)
{
    struct id *ids = xcalloc(n, sizeof(*ids));
    double begin = seconds();
    Change *c = given_change(g);
    for (size_t i = 0; i < n; i++) {
        ids[i] = id_new(g->loop);
        struct new_task t = {.id = ids[i],
                             .service_id = services[i * SERVICES / n],
                             .slot = i % (n / SERVICES) + 1,
                             .state = TASK_STATE__NEW,
                             .desired = TASK_STATE__RUNNING};
        change_create_task(c, &t);
        c = flush(g, c, false);
    }
    c = flush(g, c, true);
    double created = seconds();
    for (size_t i = 0; i < n; i++) {
        change_allocate_task(c, ids[i], (uint32_t[]){(uint32_t)i + 2, (uint32_t)(n - i)}, 2, NULL);
        c = flush(g, c, false);
    }
    c = flush(g, c, true);
    double allocated = seconds();
    for (size_t i = 0; i < n; i++) {
        change_assign(c, ids[i], nodes[i % NODES]);
        c = flush(g, c, false);
    }
    c = flush(g, c, true);
    double assigned = seconds();
    for (size_t i = 0; i < n; i++) {
        char container[65];
        for (size_t k = 0; k < 4; k++)
            snprintf(container + 16 * k, 17, "%016llx",
                     (unsigned long long)loop_random_below(g->loop, UINT64_MAX));
        TaskStatus status = TASK_STATUS__INIT;
        status.state = TASK_STATE__RUNNING;
        status.at_ns = loop_wall_ns(g->loop) + (int64_t)loop_random_below(g->loop, 1000000000);
        status.message = (char[]){"started"};
        status.container_id = container;
        status.pid = (int32_t)(i % 30000) + 2;
        change_report_task_row(c, ids[i], nodes[i % NODES], &status);
        c = flush(g, c, false);
    }
    change_free(flush(g, c, true));
    printf("%zu tasks: created in %.3f s, allocated in %.3f s, assigned in %.3f s, "
           "reported in %.3f s\n",
           n, created - begin, allocated - created, assigned - allocated, seconds() - assigned);
    free(ids);
}

START_TEST(a_task_costs_less_than_400_bytes_and_100_in_a_snapshot)
{
    const char *wanted = getenv("STORE_TASKS");
    size_t n = wanted != NULL ? strtoul(wanted, NULL, 10) : 100000;
    struct given *g = given_new();
    struct id nodes[NODES], services[SERVICES];
    char name[32];
    struct id front = given_network(g, "front", "10.0.0.0/12");
    struct id back = given_network(g, "back", "10.16.0.0/12");
    for (size_t i = 0; i < NODES; i++) {
        snprintf(name, sizeof(name), "node-%zu", i);
        nodes[i] = given_node(g, name);
    }
    for (size_t i = 0; i < SERVICES; i++) {
        snprintf(name, sizeof(name), "service-%zu", i);
        ServiceSpec *spec = given_spec(name, n / SERVICES);
        given_attached(spec, front);
        given_attached(spec, back);
        services[i] = given_service_of(g, spec);
    }
    size_t before = heap_bytes();
    fill(g, n, services, nodes);
    ck_assert_uint_eq(store_task_count(g->store), n);
    ck_assert_uint_eq(the_service(g, "service-7")->tasks_running, n / SERVICES);
    size_t each = (heap_bytes() - before) / n;

    double begin = seconds();
    struct frozen *f = store_freeze(g->store);
    double frozen = seconds();
    struct buf bytes = {0};
    frozen_encode(f, &bytes);
    double encoded = seconds();
    frozen_unref(f);
    struct store *other = store_new();
    ck_assert_int_eq(store_restore(other, bytes.data, bytes.len, NULL), 0);
    printf("%zu bytes a task in memory (struct task: %zu), %zu in a snapshot of %zu MB;\n"
           "frozen in %.1f ms, encoded in %.2f s, restored in %.2f s\n",
           each, sizeof(struct task), bytes.len / n, bytes.len >> 20, (frozen - begin) * 1e3,
           encoded - frozen, seconds() - encoded);
    ck_assert_uint_le(bytes.len / n, 100);
    if (!IS_SANITIZED)
        ck_assert_uint_le(each, 400);
    store_free(other);
    buf_done(&bytes);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/store/memory", a_task_costs_less_than_400_bytes_and_100_in_a_snapshot)
