/* tally_test.c - from the nodes' reports to the response. */
#include "common/json.h"
#include "common/mem.h"
#include "manager/api/stats/tally.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

#define TASKS 9

struct swarm {
    struct given *g;
    struct id node, web, tasks[TASKS];
    TaskStats rows[TASKS], *list[TASKS];
    StatsReport report;
};

/* db.1 and web.2 to web.9. CPU rises with the slot, and memory falls. */
static void given_swarm(struct swarm *s)
{
    s->g = given_new();
    s->node = given_node(s->g, "a");
    s->web = given_service(s->g, "web", TASKS);
    given_service(s->g, "db", 1);
    for (size_t i = 0; i < TASKS; i++) {
        s->tasks[i] = given_task(s->g, i == 0 ? "db" : "web", i + 1, TASK_STATE__RUNNING, "a");
        s->list[i] = &s->rows[i];
        task_stats__init(&s->rows[i]);
        s->rows[i].task_id = (ProtobufCBinaryData){ID_BYTES, s->tasks[i].b};
        s->rows[i].nano_cpus = i + 1;
        s->rows[i].memory_bytes = 100 - i;
    }
    stats_report__init(&s->report);
    s->report.tasks = s->list;
    s->report.n_tasks = TASKS;
}

static json_t *tally(struct swarm *s, struct id reporter, struct stats_query query)
{
    struct stats_tally *t = stats_tally_new(s->g->store, &query);
    stats_tally_add(t, reporter, &s->report);
    CLEANUP(freep) char *text = stats_tally_json(t, 0);
    stats_tally_free(t);
    return json_parse(text, strlen(text), NULL);
}

static json_int_t total(const json_t *j, const char *key)
{
    return json_integer_value(json_get(json_get(j, "Total"), key));
}

static const char *name_at(const json_t *j, const char *list, size_t i)
{
    return json_string_value(json_get(json_array_get(json_get(j, list), i), "Name"));
}

START_TEST(the_lists_have_the_highest_and_the_sums_have_all)
{
    struct swarm s;
    given_swarm(&s);
    CLEANUP(json_decrefp)
    json_t *by_cpu = tally(&s, s.node, (struct stats_query){.has_all_services = true, .limit = 2});
    ck_assert_int_eq(total(by_cpu, "NanoCPUs"), 45);
    ck_assert_uint_eq(json_array_size(json_get(by_cpu, "Tasks")), 2);
    ck_assert_str_eq(name_at(by_cpu, "Tasks", 0), "web.9");
    ck_assert_str_eq(name_at(by_cpu, "Tasks", 1), "web.8");
    ck_assert_str_eq(name_at(by_cpu, "Services", 0), "web");
    CLEANUP(json_decrefp)
    json_t *by_memory =
        tally(&s, s.node,
              (struct stats_query){.has_all_services = true, .sorts_by_memory = true, .limit = 1});
    ck_assert_str_eq(name_at(by_memory, "Tasks", 0), "db.1");
    given_free(s.g);
}
END_TEST

START_TEST(only_the_services_of_the_query_count)
{
    struct swarm s;
    given_swarm(&s);
    CLEANUP(json_decrefp)
    json_t *web =
        tally(&s, s.node, (struct stats_query){.services = &s.web, .n_services = 1, .limit = 9});
    ck_assert_int_eq(total(web, "Tasks"), TASKS - 1);
    ck_assert_ptr_null(json_get(json_array_get(json_get(web, "Nodes"), 0), "Host"));
    CLEANUP(json_decrefp) json_t *none = tally(&s, s.node, (struct stats_query){.limit = 9});
    ck_assert_int_eq(total(none, "Tasks"), 0);
    given_free(s.g);
}
END_TEST

START_TEST(a_node_speaks_for_its_own_tasks_and_cannot_overflow_a_sum)
{
    const struct stats_query all = {.has_all_services = true};
    struct swarm s;
    given_swarm(&s);
    CLEANUP(json_decrefp) json_t *foreign = tally(&s, given_node(s.g, "b"), all);
    ck_assert_int_eq(total(foreign, "Tasks"), 0);
    s.rows[0].memory_bytes = s.rows[1].memory_bytes = UINT64_MAX;
    CLEANUP(json_decrefp) json_t *huge = tally(&s, s.node, all);
    ck_assert_int_eq(total(huge, "MemoryBytes"), INT64_C(1) << 53);
    given_free(s.g);
}
END_TEST

UNIT_MAIN("manager/api/tally", the_lists_have_the_highest_and_the_sums_have_all,
          only_the_services_of_the_query_count,
          a_node_speaks_for_its_own_tasks_and_cannot_overflow_a_sum)
