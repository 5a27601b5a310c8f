/* resume_test.c - a service that is created with its first tasks and ports. */
#include "manager/api/services/resume.h"

#include "tests/lib/given.h"
#include "tests/unit/manager/api/two_managers.h"

static struct world *w;
static struct id node;

static void given_a_node(void)
{
    w = given_two_managers();
    node = id_new(w->loop);
    NodeSpec spec = NODE_SPEC__INIT;
    NodeDescription description = NODE_DESCRIPTION__INIT;
    Node n = NODE__INIT;
    description.hostname = (char *)"h1";
    n.id = (ProtobufCBinaryData){ID_BYTES, node.b};
    n.spec = &spec;
    n.description = &description;
    Change *c = change_new(loop_wall_ns(w->loop));
    change_put_node(c, message_copy(&n.base));
    store_update(w->store, c, NULL, NULL);
    ask(w, 0, "GET", "/nodes", NULL); /* it is applied */
}

/* `members` has ' for ". NULL: it was refused. */
static const struct service *when_created(const char *members)
{
    CLEANUP(freep)
    char *body = xasprintf("{'Name':'db','TaskTemplate':{'ContainerSpec':{'Image':'db'},"
                           "'RestartPolicy':{'MaxAttempts':3}},%s}",
                           members);
    for (char *at = body; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    ask(w, 0, "POST", "/services/create", body);
    return store_service_named(w->store, "db");
}

START_TEST(tasks_keep_their_slots_and_nodes_and_the_service_its_ports)
{
    given_a_node();
    const struct service *svc = when_created(
        "'EndpointSpec':{'Ports':[{'TargetPort':80}]},'Resume':{'Ports':[{'TargetPort':80,'"
        "Protocol':'udp','PublishedPort':30001},{'TargetPort':80,'PublishedPort':30007}],"
        "'Tasks':[{'Slot':3,'NodeID':'h1'},{'Slot':7,'State':'failed'}]}");
    ck_assert_msg(svc != NULL, "%s", buf_str(&w->body));
    ck_assert_uint_eq(service_task_count(svc), 2);
    const struct task *placed = store_slot_tasks(w->store, svc, 3);
    ck_assert(id_equal(placed->node_id, node));
    ck_assert_int_eq(placed->state, TASK_STATE__NEW);
    ck_assert_int_eq(store_slot_tasks(w->store, svc, 7)->state, TASK_STATE__FAILED);
    ck_assert_uint_eq(store_slot_tasks(w->store, svc, 7)->attempt, 3);
    ck_assert_uint_eq(svc->o->ports[0]->published_port, 30007);
    ck_assert_uint_eq(svc->o->spec->ports[0]->published_port, 0);
    ck_assert_ptr_null(strstr(svc->o->spec->json, "Resume"));
    done(w);
}
END_TEST

START_TEST(a_jobs_slots_count_from_zero)
{
    given_a_node();
    const struct service *svc =
        when_created("'Mode':{'ReplicatedJob':{}},'Resume':{'Tasks':[{'State':'complete'}]}");
    ck_assert_int_eq(store_slot_tasks(w->store, svc, 1)->state, TASK_STATE__COMPLETE);
    ck_assert_int_eq(store_slot_tasks(w->store, svc, 1)->desired, TASK_STATE__COMPLETE);
    done(w);
}
END_TEST

START_TEST(what_cannot_be_resumed_creates_nothing)
{
    static const char *const bad[] = {"'Resume':[]",
                                      "'Resume':{'Tasks':[{'Slot':0}]}",
                                      "'Resume':{'Tasks':[{'Slot':-1}]}",
                                      "'Resume':{'Tasks':[{'Slot':1,'NodeID':'h9'}]}",
                                      "'Resume':{'Tasks':[{'Slot':1,'State':'running'}]}",
                                      "'Resume':{'Ports':[{'PublishedPort':70000}]}",
                                      "'Mode':{'Global':{}},'Resume':{'Tasks':[{}]}"};
    given_a_node();
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        ck_assert_msg(when_created(bad[i]) == NULL && w->status / 100 == 4, "%s: %d", bad[i],
                      w->status);

    CLEANUP(json_decrefp) json_t *resume = json_object();
    Service o = SERVICE__INIT;
    struct err e = {0};
    ck_assert_int_eq(resume_put_service(&(struct request){.role = ROLE_DEPLOY}, resume,
                                        message_copy(&o.base), NULL, &e),
                     ERR_DENIED);
    done(w);
}
END_TEST

UNIT_MAIN("manager/api/services/resume", tasks_keep_their_slots_and_nodes_and_the_service_its_ports,
          a_jobs_slots_count_from_zero, what_cannot_be_resumed_creates_nothing)
