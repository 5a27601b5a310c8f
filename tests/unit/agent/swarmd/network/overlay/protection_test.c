/* protection_test.c - tests protection.c, refused.c and policy/callers.c: which policy and callers
 * the kernel is told, and when.
 *
 * The service web has the container c1 (10.0.1.5); the service api has a task at 10.0.1.7. */
#include "tests/unit/agent/swarmd/network/overlay/rig.h"

#include "agent/swarmd/network/overlay/policy/tally.h"

static KeyValue rule, *rule_list[] = {&rule};

/* NULL: web has no policy. */
static void allow(const char *callers)
{
    ServiceRow *web = leader_service(&leader, 1, "web", 2);
    key_value__init(&rule);
    rule.key = (char *)"swarm.network.80.allow_from";
    rule.value = (char *)callers;
    web->policy = rule_list;
    web->n_policy = callers != NULL;
}

/* What the kernel was told about policies. */
static void then_policy(const char *expected)
{
    CLEANUP(buf_done) struct buf told = {0};
    loop_manual_run_deferred(loop);
    for (const char *at = buf_str(&story); *at != '\0'; at = strstr(at, "; ") + 2)
        if (strncmp(at, "policy", 6) == 0 || strncmp(at, "callers", 7) == 0 ||
            strncmp(at, "adopt", 5) == 0 || strncmp(at, "no policy", 9) == 0)
            buf_add(&told, at, (size_t)(strstr(at, "; ") + 2 - at));
    ck_assert_str_eq(buf_str(&told), expected);
    buf_done(&story);
}

static void attach_web(bool was_connected, struct attached *a)
{
    attach_one((struct overlay_container){.id = "c1",
                                          .task = id_of(11),
                                          .service = id_of(1),
                                          .has_policy = true,
                                          .was_connected = was_connected},
               5, a);
}

static void given_web(const char *callers)
{
    static struct attached a;
    given();
    allow(callers);
    leader_service(&leader, 2, "api", 0);
    leader_task(&leader, 21, 2, THERE, 7);
    take(FULL);
    attach_web(false, &a);
    loop_manual_run_deferred(loop);
    ck_assert_msg(a.fired && a.rv == 0, "%s", a.e.msg);
}

static void given_settled_web(const char *callers)
{
    given_web(callers);
    buf_done(&story);
}

START_TEST(a_task_is_closed_before_it_has_an_interface)
{
    given_web("api");
    ck_assert_msg(strstr(buf_str(&story), "policy; eth1 of c1 is 10.0.1.5/24; "
                                          "policy 80/tcp on eth1: 10.0.1.7=1; ") != NULL,
                  "%s", buf_str(&story));
    done();
}
END_TEST

START_TEST(a_task_waits_for_a_table_that_has_it)
{
    struct attached a;
    given();
    leader_remove(&leader, 11);
    leader_task(&leader, 13, 1, HERE, 5); /* an earlier owner of the address */
    take(FULL);
    attach_web(false, &a);
    then_story("");

    allow("none");
    leader_remove(&leader, 13);
    leader_task(&leader, 11, 1, HERE, 5);
    take(DIFFERENCE);

    then_policy("policy; policy 80/tcp on eth1; ");
    ck_assert(a.fired && a.rv == 0);
    done();
}
END_TEST

START_TEST(a_policy_comes_changes_and_goes_while_the_task_runs)
{
    given_web(NULL);
    then_policy("");
    allow("api");
    take(DIFFERENCE);
    then_policy("policy 80/tcp on eth1: 10.0.1.7=1; ");
    allow("later:version");
    take(DIFFERENCE);
    then_policy("policy on eth1; ");
    allow(NULL);
    take(DIFFERENCE);
    then_policy("no policy; ");
    done();
}
END_TEST

START_TEST(only_the_callers_that_changed_are_told)
{
    given_settled_web("api");
    leader_task(&leader, 22, 2, THERE, 8)->serving = false;
    take(DIFFERENCE);
    then_policy("callers: 10.0.1.8=1; ");

    leader_remove(&leader, 21);
    leader_task(&leader, 13, 1, THERE, 7);
    take(DIFFERENCE);
    then_policy("callers: 10.0.1.7=0; ");
    done();
}
END_TEST

START_TEST(a_caller_that_changes_its_stack_is_looked_at_again)
{
    given_settled_web("stack:ops");
    leader_service(&leader, 2, "api", 0)->stack = (char *)"ops";
    take(DIFFERENCE);
    then_policy("callers: 10.0.1.7=1; ");
    leader_service(&leader, 2, "api", 0);
    take(FULL);
    then_policy("callers: 10.0.1.7=0; ");
    done();
}
END_TEST

START_TEST(a_job_of_stack_run_counts_as_its_service)
{
    given_settled_web("api");
    leader_service(&leader, 3, "api_run_0123abcd", 0)->run_stack = (char *)"shop";
    leader_task(&leader, 31, 3, THERE, 8);
    leader_service(&leader, 4, "api_run_0123abce", 0);
    leader_task(&leader, 41, 4, THERE, 9);
    take(DIFFERENCE);
    then_policy("callers: 10.0.1.8=1 10.0.1.9=0; ");
    done();
}
END_TEST

START_TEST(the_tasks_of_a_removed_service_stay_protected)
{
    given_settled_web("api");
    leader_remove(&leader, 1);
    leader_remove(&leader, 21);
    take(DIFFERENCE);
    then_policy("callers: 10.0.1.7=0; ");
    done();
}
END_TEST

START_TEST(after_a_restart_the_kernel_counts_until_the_leader_speaks)
{
    struct attached a;
    given_settled_web("api");
    close_overlay();
    open_overlay();
    attach_web(true, &a);
    then_policy("adopt 80/tcp on eth1: 10.0.1.7=1; ");

    allow(NULL);
    take(DIFFERENCE);
    then_policy("no policy; ");
    done();
}
END_TEST

static void refuse_call(uint32_t from, uint16_t port)
{
    refused_calls[n_refused_calls++] =
        (struct policy_connection){.from = ip_from_v4(from), .protocol = IPPROTO_TCP, .port = port};
}

static void then_counted(const char *expected)
{
    CLEANUP(buf_done) struct buf text = {0};
    loop_manual_run_deferred(loop);
    const struct tally *t = overlay_refused(overlay);
    for (size_t i = 0; i < t->n; i++)
        buf_addf(&text, "%s > %s:%u %d; ", t->rows[i].refusal->caller, t->rows[i].service_name,
                 t->rows[i].refusal->port, (int)t->rows[i].refusal->count);
    ck_assert_str_eq(buf_str(&text), expected);
}

START_TEST(refused_callers_are_named_also_when_they_are_gone)
{
    given_settled_web("api");
    refuse_call(0x0a000107, 80); /* allowed: it was early */
    refuse_call(0x0a000107, 22);
    refuse_call(0xac1e0001, 80);
    loop_manual_advance(loop, 2000);
    then_counted("api > web:22 1; 172.30.0.1 > web:80 1; ");

    refuse_call(0x0a000107, 22);
    leader_remove(&leader, 2);
    leader_remove(&leader, 21);
    take(DIFFERENCE);
    loop_manual_advance(loop, 1000);
    then_counted("api > web:22 2; 172.30.0.1 > web:80 1; ");

    refuse_call(0xac1e0001, 80);
    detach("c1");
    then_counted("api > web:22 2; 172.30.0.1 > web:80 2; ");
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/protection", a_task_is_closed_before_it_has_an_interface,
          a_task_waits_for_a_table_that_has_it, a_policy_comes_changes_and_goes_while_the_task_runs,
          only_the_callers_that_changed_are_told,
          a_caller_that_changes_its_stack_is_looked_at_again,
          a_job_of_stack_run_counts_as_its_service, the_tasks_of_a_removed_service_stay_protected,
          after_a_restart_the_kernel_counts_until_the_leader_speaks,
          refused_callers_are_named_also_when_they_are_gone)
