/* published_test.c - only addresses that serve a port are named. */
#include "cli/service/published.h"

#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define NODE(n, state, availability, addr)                                                         \
    "{'ID':'n" #n "','Description':{'Hostname':'h" #n "'},'Spec':{'Availability':'" availability   \
    "'},'Status':{'State':'" state "','Addr':'" addr "'}}"
#define NODES                                                                                      \
    "[" NODE(2, "ready", "pause", "2001:db8::2") "," NODE(                                         \
        1, "ready", "active", "192.0.2.1") "," NODE(3, "down", "active",                           \
                                                    "192.0.2.3") "," NODE(4, "ready", "drain",     \
                                                                          "192.0.2.4") "]"
#define RUNNING                                                                                    \
    "[{'NodeID':'n1','DesiredState':'running','Status':{'State':'running','PortStatus':"           \
    "{'Ports':[{'Protocol':'tcp','TargetPort':5432,'PublishedPort':32768}]}}}]"
#define WEB "'Endpoint':{'Ports':[{'Protocol':'tcp','TargetPort':80,'PublishedPort':8080}]}"

static json_t *parse(const char *quoted)
{
    CLEANUP(freep) char *text = xstrdup(quoted);
    for (char *p = text; (p = strchr(p, '\'')) != NULL;)
        *p = '"';
    json_t *value = json_parse(text, strlen(text), NULL);
    ck_assert_ptr_nonnull(value);
    return value;
}

static void then_printed(const char *service_text, const char *tasks_text, json_t *take_nodes,
                         const char *expected)
{
    CLEANUP(json_decrefp)
    json_t *service = parse(service_text), *tasks = parse(tasks_text), *nodes = take_nodes;
    CLEANUP(json_decrefp) json_t *published = published_find(service, tasks, nodes);
    CLEANUP(freep) char *text = NULL;
    size_t n;
    FILE *f = open_memstream(&text, &n);
    published_print(f, "web", published);
    ck_assert_int_eq(fclose(f), 0);
    ck_assert_str_eq(text, expected);
}

START_TEST(the_routing_mesh_answers_on_each_ready_node_while_a_task_runs)
{
    then_printed("{" WEB "}", RUNNING, parse(NODES),
                 "web is published at http://192.0.2.1:8080 http://[2001:db8::2]:8080\n");
    then_printed("{" WEB "}", "[]", parse(NODES), "");
    then_printed("{}", RUNNING, parse(NODES), "");
}
END_TEST

START_TEST(a_host_port_answers_where_a_task_has_bound_it)
{
    then_printed(
        "{'Endpoint':{'Ports':[{'Protocol':'tcp','TargetPort':5432,'PublishMode':'host'}]}}",
        RUNNING, parse(NODES), "web is published at 192.0.2.1:32768\n");
}
END_TEST

START_TEST(a_port_that_listens_on_one_network_is_not_named_on_others)
{
    then_printed("{'Spec':{'Labels':{'swarm.port.53/udp.listen':'192.0.2.0/24'}},"
                 "'Endpoint':{'Ports':[{'Protocol':'udp','TargetPort':53,'PublishedPort':53}]}}",
                 RUNNING, parse(NODES), "web is published at 192.0.2.1:53 (udp)\n");
    then_printed("{'Spec':{'Labels':{'swarm.port.8080.listen':'10.0.0.0/8'}}," WEB "}", RUNNING,
                 parse(NODES), "");
}
END_TEST

START_TEST(of_several_ports_each_is_named)
{
    then_printed("{'Endpoint':{'Ports':[{'Protocol':'tcp','TargetPort':443,'PublishedPort':443},{'"
                 "Protocol':'tcp','TargetPort':22,'PublishedPort':30000}]}}",
                 RUNNING, parse("[" NODE(1, "ready", "active", "192.0.2.1") "]"),
                 "port 443 of web is published at https://192.0.2.1:443\nport 22 of web is "
                 "published at 192.0.2.1:30000\n");
}
END_TEST

START_TEST(a_large_swarm_gets_one_line)
{
    json_t *nodes = json_array();
    for (int i = 0; i < 1000; i++)
        json_array_append_new(nodes, parse(NODE(1, "ready", "active", "::2")));
    then_printed("{" WEB "}", RUNNING, nodes,
                 "web is published at http://[::2]:8080 http://[::2]:8080 http://[::2]:8080 "
                 "http://[::2]:8080 http://[::2]:8080 and 995 more\n");
}
END_TEST

UNIT_MAIN("cli/published", the_routing_mesh_answers_on_each_ready_node_while_a_task_runs,
          a_host_port_answers_where_a_task_has_bound_it,
          a_port_that_listens_on_one_network_is_not_named_on_others, a_large_swarm_gets_one_line,
          of_several_ports_each_is_named)
