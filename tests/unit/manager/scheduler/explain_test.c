/* explain_test.c - what people are told of where tasks are, why they wait, and what would help. */
#include "manager/scheduler/explain.h"

#include "tests/unit/manager/scheduler/placed.h"

static struct given *g;
static struct nodeset set;
static struct explanation x;

static void begin(const char *nodes)
{
    g = given_new();
    given_lettered(g, nodes);
    nodeset_init(&set, g->store);
}

static void end(void)
{
    explanation_done(&x);
    nodeset_done(&set);
    given_free(g);
}

/* Slot 0: one more task. */
static void ask_again(uint64_t slot)
{
    struct explain_question q = {.svc = the_service(g, "web")};
    q.task = slot != 0 ? store_slot_tasks(g->store, q.svc, slot) : NULL;
    explanation_done(&x);
    nodeset_refresh(&set, GIVEN_WALL_NS);
    explain_task(&set, &q, &x);
}

static void ask(uint64_t slot)
{
    nodeset_mark_all(&set);
    ask_again(slot);
}

static void then_nodes(const char *text)
{
    struct buf out = {0};
    for (const struct explained_node *n = x.nodes; n < x.nodes + x.n_nodes; n++) {
        buf_addf(&out, "%s %u/%u", hostname(g, n->node_id), n->of_service, n->tasks);
        for (size_t i = 0; i < n->n_refusals; i++)
            buf_addf(&out, " [%s: %s]", n->refusals[i].filter, n->refusals[i].figures);
        buf_addf(&out, "%s%s\n", n->is_here ? " here" : "", n->is_next ? " next" : "");
    }
    ck_assert_str_eq(buf_str(&out), text);
    buf_done(&out);
}

static void then_remedies(const char *text)
{
    struct buf out = {0};
    for (const struct remedy *r = x.remedies; r < x.remedies + x.n_remedies; r++) {
        buf_addf(&out, "%s:", hostname(g, r->node_id));
        for (size_t i = 0; i < r->n_steps; i++)
            buf_addf(&out, " %s", r->steps[i]);
        if (r->node_command != NULL)
            buf_addf(&out, " (%s)", r->node_command);
        if (r->service_command != NULL)
            buf_addf(&out, " (%s)", r->service_command);
        buf_adds(&out, "\n");
    }
    ck_assert_str_eq(buf_str(&out), text);
    buf_done(&out);
}

START_TEST(each_filter_of_each_node_says_its_figures_and_asking_changes_nothing)
{
    begin("abc");
    given_resources(g, "a", 0.5, GIB);
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__DRAIN);
    given_resources(g, "b", 2, GIB); /* room for one */
    given_service_of(g, constrained(reserving(given_spec("web", 1), 2, 0), "node.hostname!=c"));
    for (int i = 0; i < 2; i++) {
        ask_again(0);
        then_nodes("b 0/0 next\n"
                   "c 0/0 [constraints: node.hostname != c is not met]\n"
                   "a 0/0 [readiness: drained] [resources: needs 2.00 CPUs, 0.50 are free]\n");
        then_remedies("");
    }
    end();
}
END_TEST

START_TEST(the_smallest_change_comes_first_and_none_that_is_another_and_more)
{
    begin("abcd");
    given_resources(g, "a", 4, GIB);
    given_resources(g, "b", 4, GIB * 3 / 2);
    given_availability(g, "c", NODE_SPEC__AVAILABILITY__PAUSE);
    given_resources(g, "d", 4, GIB);
    given_availability(g, "d", NODE_SPEC__AVAILABILITY__DRAIN);
    given_service_of(g, reserving(given_spec("web", 1), 0, 2 * GIB));
    given_task(g, "web", 1, TASK_STATE__PENDING, NULL);
    ask(1);
    then_remedies("c: make node c active (swarm node update --availability active c)\n"
                  "b: reserve at most 1.5 GiB of memory instead of 2 GiB "
                  "(swarm service update --reserve-memory 1536m web)\n");
    end();
}
END_TEST

START_TEST(a_label_is_given_only_where_there_is_none_else_the_constraint_goes)
{
    begin("ab");
    given_node_label(g, "a", "disk", "hdd");
    given_service_of(g, constrained(given_spec("web", 1), "node.labels.disk == ssd"));
    ask(0);
    then_remedies("b: give node b the label disk=ssd (swarm node update --label-add 'disk=ssd' b)\n"
                  "a: drop the constraint node.labels.disk == ssd "
                  "(swarm service update --constraint-rm 'node.labels.disk == ssd' web)\n");
    end();
}
END_TEST

START_TEST(all_that_a_node_lacks_is_one_remedy)
{
    begin("ab");
    ServiceSpec *spec = reserving(given_spec("web", 3), 1.5, 0);
    placement_of(spec)->max_replicas = 2;
    given_running(g, spec, "aa");
    given_node_state(g, "b", NODE__STATE__DOWN);
    ask(0);
    then_remedies("b: bring node b back\n"
                  "a: reserve at most 1 CPUs instead of 1.5 raise max replicas per node to 3 "
                  "(swarm service update --reserve-cpu 1 --replicas-max-per-node 3 web)\n");
    end();
}
END_TEST

START_TEST(a_task_of_a_global_service_is_helped_only_on_its_node)
{
    begin("ab");
    given_resources(g, "b", 1, GIB);
    ServiceSpec *spec = reserving(given_spec("web", 0), 2, 0);
    spec->mode = SERVICE_SPEC__MODE__GLOBAL;
    given_service_of(g, spec);
    given_task(g, "web", 0, TASK_STATE__PENDING, "b");
    ask(0);
    then_remedies(
        "b: reserve at most 1 CPUs instead of 2 (swarm service update --reserve-cpu 1 web)\n");
    end();
}
END_TEST

START_TEST(a_hostname_that_a_shell_would_run_is_in_no_command)
{
    begin("");
    struct id id = given_node(g, "a;reboot");
    given_availability(g, "a;reboot", NODE_SPEC__AVAILABILITY__DRAIN);
    given_service(g, "web", 1);
    ask(0);
    CLEANUP(freep)
    char *command = xasprintf("swarm node update --availability active %s", id_text(id).s);
    ck_assert_str_eq(x.remedies[0].node_command, command);
    end();
}
END_TEST

START_TEST(nor_is_one_that_would_send_the_command_to_another_node)
{
    begin("");
    struct id_text other = id_text(given_node(g, "b"));
    struct id id = given_node(g, other.s);
    given_availability(g, other.s, NODE_SPEC__AVAILABILITY__DRAIN);
    given_service_of(g, constrained(given_spec("web", 1), "node.hostname!=b"));
    ask(0);
    CLEANUP(freep)
    char *command = xasprintf("swarm node update --availability active %s", id_text(id).s);
    ck_assert_str_eq(x.remedies[0].node_command, command);
    end();
}
END_TEST

START_TEST(a_placed_task_is_judged_as_if_it_were_not_there)
{
    begin("a");
    given_running(g, reserving(given_spec("web", 2), 2, 0), "aa"); /* all its CPUs */
    ask(1);
    then_nodes("a 1/1 here next\n");
    ck_assert_str_eq(x.why_here, "no other node is eligible");

    given_wait(g, 1000);
    given_lettered(g, "b");
    ask(1);
    then_nodes("a 1/1 here\nb 0/0 next\n");
    ck_assert_str_eq(x.why_here,
                     "running tasks are not moved; now b would be chosen, which has 0 of the "
                     "service's tasks and 0 in all, against 1 and 1 here, not counting this task; "
                     "b joined after "
                     "the task was created");

    given_task(g, "web", 3, TASK_STATE__RUNNING, "b");
    ask(1);
    ck_assert_ptr_nonnull(strstr(x.why_here, "of the 2 eligible nodes none is a better"));

    given_availability(g, "a", NODE_SPEC__AVAILABILITY__PAUSE);
    ask(1);
    ck_assert_str_eq(x.why_here, "the node was eligible then, but is not now: paused");
    then_remedies("");
    end();
}
END_TEST

START_TEST(thousands_of_constraints_are_not_compared_with_each_other)
{
    begin("ab");
    ServiceSpec *spec = given_spec("web", 1);
    for (int i = 0; i < 2000; i++) {
        CLEANUP(freep) char *text = xasprintf("node.labels.%d==a", i);
        constrained(spec, text);
    }
    given_service_of(g, spec);
    ask(0);
    ck_assert_uint_eq(x.n_remedies, 1);
    ck_assert_str_eq(x.remedies[0].steps[0], "drop the constraint node.labels.0==a");
    end();
}
END_TEST

START_TEST(of_thousands_of_nodes_the_nearest_are_shown_and_all_are_counted)
{
    begin("");
    for (int i = 0; i < 2000; i++) {
        CLEANUP(freep) char *name = xasprintf("n%d", i);
        given_node(g, name);
    }
    given_node_label(g, "n1234", "disk", "ssd");
    given_service_of(g,
                     constrained(reserving(given_spec("web", 1), 5, 0), "node.labels.disk==ssd"));
    ask(0);
    ck_assert_uint_eq(x.n_nodes, EXPLAINED_NODES_MAX);
    ck_assert_str_eq(hostname(g, x.nodes[0].node_id), "n1234");
    ck_assert_uint_eq(x.refused[0].nodes, 2000);
    ck_assert_uint_eq(x.refused[1].nodes, 1999);
    then_remedies(
        "n1234: reserve at most 4 CPUs instead of 5 (swarm service update --reserve-cpu 4 web)\n");
    end();
}
END_TEST

UNIT_MAIN("manager/scheduler/explain",
          each_filter_of_each_node_says_its_figures_and_asking_changes_nothing,
          the_smallest_change_comes_first_and_none_that_is_another_and_more,
          a_label_is_given_only_where_there_is_none_else_the_constraint_goes,
          all_that_a_node_lacks_is_one_remedy,
          a_task_of_a_global_service_is_helped_only_on_its_node,
          a_hostname_that_a_shell_would_run_is_in_no_command,
          nor_is_one_that_would_send_the_command_to_another_node,
          a_placed_task_is_judged_as_if_it_were_not_there,
          of_thousands_of_nodes_the_nearest_are_shown_and_all_are_counted,
          thousands_of_constraints_are_not_compared_with_each_other)
