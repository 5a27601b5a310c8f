/* renewal_test.c - tests manager/store/change/renewal.c, and what the store does by it. */
#include "manager/store/change/renewal.h"

#include "common/mem.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

static struct given *g;

static ServiceSpec *spec_with(uint8_t secret, const char *signal)
{
    ServiceSpec *spec = given_spec("web", 2);
    ContainerSpec *c = spec->task->container;
    c->secrets = xcalloc(1, sizeof(*c->secrets));
    FileReference *r = c->secrets[c->n_secrets++] = xmalloc(sizeof(*r));
    file_reference__init(r);
    field_set_id(&r->id, (struct id){{secret}});
    field_set(&r->target, "db");
    field_set(&c->renew_signal, signal);
    return spec;
}

static struct id given_web(const char *signal)
{
    g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_with(1, signal));
    return given_task(g, "web", 1, TASK_STATE__RUNNING, "a");
}

static const struct task *task(struct id id)
{
    return store_task(g->store, id);
}

static bool is_up_to_date(struct id id)
{
    return task(id)->spec == the_service(g, "web")->spec;
}

static void when_node_says(struct id id, uint32_t renewed, const char *error)
{
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__RUNNING;
    status.at_ns = task(id)->status_at_ns;
    status.renewed = renewed;
    status.error = (char *)error;
    Change *c = given_change(g);
    change_report_task(c, id, task(id)->node_id, &status);
    given_update(g, c);
}

START_TEST(all_tasks_take_the_new_spec_under_the_old_number)
{
    struct id runs = given_web("SIGHUP");
    struct id waits = given_task(g, "web", 2, TASK_STATE__PENDING, NULL);
    struct id ended = given_task(g, "web", 2, TASK_STATE__FAILED, "a");
    uint64_t number = task(runs)->spec->version;
    given_update_service(g, spec_with(2, "SIGHUP"));
    ck_assert(is_up_to_date(runs) && is_up_to_date(waits) && is_up_to_date(ended));
    ck_assert_uint_eq(task(runs)->spec->version, number);
    ck_assert_uint_eq(task(runs)->spec->spec->container->secrets[0]->id.data[0], 2);
    ck_assert_ptr_null(the_service(g, "web")->specs->next);
    ck_assert(renewal_is_pending(task(runs)));
    ck_assert(!renewal_is_pending(task(waits)) && !renewal_is_pending(task(ended)));
    given_snapshot_is_the_same_state(g->store);
    given_free(g);
}
END_TEST

START_TEST(only_the_word_about_the_last_renewal_ends_the_waiting)
{
    struct id t = given_web("SIGHUP");
    given_update_service(g, spec_with(2, "SIGHUP"));
    when_node_says(t, 0, "no");
    ck_assert_str_eq(task(t)->error, "no");
    given_update_service(g, spec_with(1, "SIGHUP")); /* and back */
    ck_assert_str_eq(task(t)->error, "");
    when_node_says(t, 1, "");
    ck_assert(renewal_is_pending(task(t)));
    when_node_says(t, 99, ""); /* is not believed about those to come */
    when_node_says(t, 1, "late");
    ck_assert(!renewal_is_pending(task(t)) && task(t)->error[0] == '\0');
    given_update_service(g, spec_with(3, "SIGHUP"));
    ck_assert(renewal_is_pending(task(t)));
    given_snapshot_is_the_same_state(g->store);
    given_free(g);
}
END_TEST

START_TEST(any_other_difference_is_another_version)
{
    struct id t = given_web("");
    given_update_service(g, spec_with(2, ""));
    ck_assert(!is_up_to_date(t));
    given_free(g);

    t = given_web("SIGHUP");
    ServiceSpec *spec = spec_with(2, "SIGHUP");
    spec->task->container->secrets[0]->mode = 0400;
    given_update_service(g, spec);
    ck_assert(!is_up_to_date(t) && !renewal_is_pending(task(t)));
    given_update_service(g, spec_with(3, "SIGHUP")); /* back to its mode */
    ck_assert(is_up_to_date(t) && renewal_is_pending(task(t)));
    given_snapshot_is_the_same_state(g->store);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/store/change/renewal", all_tasks_take_the_new_spec_under_the_old_number,
          only_the_word_about_the_last_renewal_ends_the_waiting,
          any_other_difference_is_another_version)
