/* endpoints_test.c - tests manager/endpoints: whatever changes in the store, every agent that needs
 * it has the table of its networks, and nobody else. */
#include "tests/unit/manager/endpoints/rig.h"

#define SOON_MS 30 /* a handful of agents have heard */

START_TEST(a_task_is_known_where_its_network_is_and_serves_while_it_runs)
{
    begin(3);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    struct id web = service_on("web", &net, 1);
    struct id one = task_at("web", 1, 5, 0, TASK_STATE__ASSIGNED);
    struct id two = task_at("web", 2, 6, 1, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    then_all_have(net, 2); /* not n2: nothing there is on the network */
    ck_assert_str_eq(known_by(&agents[0], net)->name, "front");
    ck_assert_str_eq(service_row(0, net, web)->name, "web");
    const TaskRow *r = task_row(1, net, one);
    ck_assert_uint_eq(r->address, 5);
    ck_assert_uint_eq(r->slot, 1);
    ck_assert_uint_eq(r->host.len, 4);
    ck_assert_mem_eq(r->host.data, "\x0a\x00\x00\x01", 4);
    ck_assert_mem_eq(r->node_id.data, agents[0].node.b, ID_BYTES);
    ck_assert(!r->serving);
    ck_assert(task_row(0, net, two)->serving);

    given_report(g, one, TASK_STATE__RUNNING);
    given_desired(g, two, TASK_STATE__SHUTDOWN);
    pass_ms(SOON_MS);
    ck_assert(task_row(1, net, one)->serving);
    ck_assert(!task_row(0, net, two)->serving); /* still there, for flows that go on */
    given_report(g, two, TASK_STATE__SHUTDOWN);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(task_row(0, net, two));
    end();
}
END_TEST

START_TEST(who_has_no_task_on_the_network_any_more_is_told_so_after_a_moment)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    struct id one = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    (void)task_at("web", 2, 6, 1, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    given_report(g, one, TASK_STATE__FAILED);
    pass_ms(SOON_MS);
    ck_assert_uint_eq(agents[0].gone, 0);
    struct id again = task_at("web", 1, 7, 0, TASK_STATE__RUNNING);
    pass_ms(2000);
    ck_assert_uint_eq(agents[0].gone, 0);
    ck_assert_uint_eq(agents[0].fulls, 1);
    given_report(g, again, TASK_STATE__FAILED);
    pass_ms(2000);
    ck_assert_uint_eq(agents[0].gone, 1);
    then_all_have(net, 1);
    end();
}
END_TEST

START_TEST(a_task_on_two_networks_is_on_both_with_its_address_there)
{
    begin(1);
    struct id nets[] = {given_network(g, "front", "10.0.1.0/24"),
                        given_network(g, "back", "10.0.2.0/24")};
    struct id web = service_on("web", nets, 2);
    uint32_t addresses[] = {5, 9};
    struct id task = given_task(g, "web", 1, TASK_STATE__NEW, NULL);
    given_addresses(g, task, addresses, 2);
    Change *c = given_change(g);
    change_assign(c, task, agents[0].node);
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_uint_eq(task_row(0, nets[0], task)->address, 5);
    ck_assert_uint_eq(task_row(0, nets[1], task)->address, 9);
    ck_assert_ptr_nonnull(service_row(0, nets[0], web));
    ck_assert_ptr_nonnull(service_row(0, nets[1], web));
    c = given_change(g);
    change_remove_task(c, task);
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(task_row(0, nets[0], task));
    ck_assert_ptr_null(task_row(0, nets[1], task));
    end();
}
END_TEST

/* Puts a service that differs from what there is. */
static void change_service(const char *name, void (*edit)(Service *o, struct id id), struct id id)
{
    Service *o = service_copy(the_service(g, name)->o);
    edit(o, id);
    AllocateService a = ALLOCATE_SERVICE__INIT;
    a.service_id = o->id;
    a.ports = o->ports;
    a.n_ports = o->n_ports;
    a.vips = o->vips;
    a.n_vips = o->n_vips;
    Change *c = given_change(g);
    change_allocate_service(c, &a);
    change_put_service(c, o);
    given_update(g, c);
    pass_ms(SOON_MS);
}

static void rename_it(Service *o, struct id id)
{
    (void)id;
    field_set(&o->spec->name, "www");
}

static void give_vip(Service *o, struct id network)
{
    o->vips = xcalloc(1, sizeof(*o->vips));
    o->vips[0] = xmalloc(sizeof(*o->vips[0]));
    virtual_ip__init(o->vips[0]);
    field_set_id(&o->vips[0]->network_id, network);
    o->vips[0]->address = 2;
    o->n_vips = 1;
}

static void take_vip(Service *o, struct id id)
{
    (void)id;
    object_free(o->vips[0]);
    o->n_vips = 0;
}

static void add_alias(Service *o, struct id network)
{
    for (size_t i = 0; i < o->spec->task->n_networks; i++) {
        NetworkAttachment *a = o->spec->task->networks[i];
        if (strcmp(a->target, id_text(network).s) != 0)
            continue;
        a->aliases = xcalloc(1, sizeof(*a->aliases));
        a->aliases[0] = xstrdup("frontend");
        a->n_aliases = 1;
    }
}

static void leave_networks(Service *o, struct id id)
{
    (void)id;
    for (size_t i = 0; i < o->spec->task->n_networks; i++)
        object_free(o->spec->task->networks[i]);
    o->spec->task->n_networks = 0;
}

START_TEST(a_service_changes_its_name_its_aliases_and_its_endpoint_mode)
{
    begin(1);
    struct id nets[] = {given_network(g, "front", "10.0.1.0/24"),
                        given_network(g, "back", "10.0.2.0/24")};
    struct id web = service_on("web", nets, 2);
    (void)task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    ck_assert_uint_eq(service_row(0, nets[0], web)->vip, 0);
    change_service("web", give_vip, nets[0]);
    ck_assert_uint_eq(service_row(0, nets[0], web)->vip, 2);
    ck_assert_uint_eq(service_row(0, nets[1], web)->vip, 0);
    change_service("web", add_alias, nets[0]);
    ck_assert_uint_eq(service_row(0, nets[0], web)->n_aliases, 1);
    ck_assert_str_eq(service_row(0, nets[0], web)->aliases[0], "frontend");
    ck_assert_uint_eq(service_row(0, nets[1], web)->n_aliases, 0);
    change_service("web", take_vip, nets[0]);
    ck_assert_uint_eq(service_row(0, nets[0], web)->vip, 0);
    change_service("web", rename_it, nets[0]);
    ck_assert_str_eq(service_row(0, nets[0], web)->name, "www");
    then_all_have(nets[0], 1);
    end();
}
END_TEST

START_TEST(a_service_that_leaves_a_network_keeps_its_name_there_as_long_as_a_task_is_left)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    struct id web = service_on("web", &net, 1);
    (void)service_on("client", &net, 1);
    struct id old = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    (void)task_at("client", 1, 6, 1, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    change_service("web", leave_networks, net);
    ck_assert_ptr_nonnull(service_row(1, net, web));
    given_report(g, old, TASK_STATE__SHUTDOWN);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(service_row(1, net, web));
    end();
}
END_TEST

START_TEST(a_service_that_is_deleted_has_no_name_while_its_tasks_stop)
{
    begin(1);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    struct id web = service_on("web", &net, 1);
    struct id task = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    Change *c = given_change(g);
    change_remove_service(c, web);
    change_remove_resource(c, net); /* `stack rm` removes both */
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(service_row(0, net, web));
    ck_assert(!task_row(0, net, task)->serving);
    ck_assert_uint_eq(agents[0].gone, 0); /* its flows go on until it has stopped */
    given_report(g, task, TASK_STATE__SHUTDOWN);
    pass_ms(SOON_MS);
    ck_assert_uint_eq(agents[0].gone, 1);
    end();
}
END_TEST

START_TEST(a_host_that_moves_is_found_where_it_is)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    struct id task = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    (void)task_at("web", 2, 6, 1, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = (ProtobufCBinaryData){ID_BYTES, agents[0].node.b};
    r.keep_state = true;
    r.addr = (char *)"192.168.7.7";
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_mem_eq(task_row(1, net, task)->host.data, "\xc0\xa8\x07\x07", 4);
    r.data_addr = (char *)"fd00::7";
    r.addr = (char *)"127.0.0.1"; /* beside the leader: no use to others, nor asked for */
    c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_uint_eq(task_row(1, net, task)->host.len, 16);
    then_all_have(net, 2);
    end();
}
END_TEST

START_TEST(an_agent_beside_the_leader_is_where_its_manager_is)
{
    begin(1);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    struct id task = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = (ProtobufCBinaryData){ID_BYTES, agents[0].node.b};
    r.keep_state = true;
    r.addr = (char *)"127.0.0.1";
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_mem_eq(task_row(0, net, task)->host.data, "\x7f\x00\x00\x01", 4); /* alone */
    r.manager_addr = (char *)"10.9.9.9:2377";
    c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_mem_eq(task_row(0, net, task)->host.data, "\x0a\x09\x09\x09", 4);
    end();
}
END_TEST

START_TEST(nothing_leads_to_a_host_that_is_lost)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    struct id task = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    (void)task_at("web", 2, 6, 1, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    detach(&agents[0]);
    given_node_state(g, "n0", NODE__STATE__DOWN);
    pass_ms(SOON_MS);
    ck_assert(!task_row(1, net, task)->serving);
    given_node_state(g, "n0", NODE__STATE__READY);
    pass_ms(SOON_MS);
    ck_assert(task_row(1, net, task)->serving);
    Change *c = given_change(g);
    change_remove_node(c, agents[0].node);
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(task_row(1, net, task));
    end();
}
END_TEST

START_TEST(a_task_on_a_silent_node_serves_only_while_its_service_has_no_other)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    struct id task = task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    struct id other = task_at("web", 2, 6, 1, TASK_STATE__RUNNING);
    struct id next = task_at("web", 3, 7, 1, TASK_STATE__STARTING);
    given_node_state(g, "n0", NODE__STATE__SUSPECT);
    pass_ms(SOON_MS);
    ck_assert(!task_row(1, net, task)->serving);
    given_report(g, other, TASK_STATE__FAILED);
    pass_ms(SOON_MS);
    ck_assert(task_row(1, net, task)->serving);
    given_node_state(g, "n0", NODE__STATE__DOWN);
    pass_ms(SOON_MS);
    ck_assert(task_row(1, net, task)->serving);
    given_report(g, next, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    ck_assert(!task_row(1, net, task)->serving);
    given_node_state(g, "n1", NODE__STATE__SUSPECT);
    pass_ms(SOON_MS);
    ck_assert(task_row(1, net, task)->serving);
    ck_assert(task_row(1, net, next)->serving);
    end();
}
END_TEST

START_TEST(a_network_that_is_extended_is_told_again)
{
    begin(1);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    (void)service_on("web", &net, 1);
    (void)task_at("web", 1, 5, 0, TASK_STATE__RUNNING);
    pass_ms(SOON_MS);
    uint64_t before = known_by(&agents[0], net)->head;
    Resource *r = message_copy(&store_resource(g->store, net)->o->base);
    Subnet more = SUBNET__INIT;
    more.address = 0x0a000900;
    more.prefix = 24;
    r->network->subnets = xreallocarray(r->network->subnets, 2, sizeof(*r->network->subnets));
    r->network->subnets[r->network->n_subnets++] = message_copy(&more.base);
    Change *c = given_change(g);
    change_put_resource(c, r);
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_uint_ne(known_by(&agents[0], net)->head, before);
    ck_assert_uint_eq(agents[0].fulls, 1);
    then_all_have(net, 1);
    end();
}
END_TEST

static struct id given_ingress(void)
{
    struct id net = given_network(g, "ingress", "10.1.0.0/16");
    Resource *r = message_copy(&store_resource(g->store, net)->o->base);
    r->network->ingress = true;
    Change *c = given_change(g);
    change_remove_resource(c, net);
    given_update(g, c);
    c = given_change(g);
    change_put_resource(c, r);
    given_update(g, c);
    return net;
}

static void given_way_in(size_t i, uint32_t address)
{
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = (ProtobufCBinaryData){ID_BYTES, agents[i].node.b};
    r.keep_state = true;
    r.ingress_address = address;
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
}

static void publish_ports(Service *o, struct id id)
{
    (void)id;
    o->ports = xcalloc(2, sizeof(*o->ports));
    for (; o->n_ports < 2; o->n_ports++) {
        o->ports[o->n_ports] = xmalloc(sizeof(**o->ports));
        port_config__init(o->ports[o->n_ports]);
        o->ports[o->n_ports]->published_port = 8080 + (uint32_t)o->n_ports;
    }
    o->ports[1]->mode = PORT_CONFIG__MODE__HOST;
}

START_TEST(every_node_is_a_way_in_while_something_is_published)
{
    begin(3);
    struct id net = given_ingress();
    for (size_t i = 0; i < 3; i++)
        given_way_in(i, (uint32_t)i + 2);
    pass_ms(SOON_MS);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_eq(agents[i].notes, 0);

    struct id web = service_on("web", &net, 1);
    change_service("web", publish_ports, net);
    then_all_have(net, 3);
    const NodeRow *n = (const NodeRow *)row(2, net, agents[1].node);
    ck_assert_uint_eq(n->address, 3);
    ck_assert(!n->lost);
    ck_assert_mem_eq(n->host.data, "\x0a\x00\x00\x02", 4);
    ck_assert_uint_eq(service_row(2, net, web)->n_ports, 1); /* the other is one host's own */
    ck_assert_uint_eq(service_row(2, net, web)->ports[0]->published_port, 8080);

    detach(&agents[1]);
    given_node_state(g, "n1", NODE__STATE__DOWN);
    pass_ms(SOON_MS);
    ck_assert(((const NodeRow *)row(2, net, agents[1].node))->lost);
    Change *c = given_change(g);
    change_remove_node(c, agents[1].node);
    given_update(g, c);
    pass_ms(SOON_MS);
    ck_assert_ptr_null(row(2, net, agents[1].node));
    c = given_change(g);
    change_remove_service(c, web);
    given_update(g, c);
    pass_ms(2000);
    ck_assert_uint_eq(agents[0].gone, 1);
    ck_assert_uint_eq(agents[2].gone, 1);
    end();
}
END_TEST

START_TEST(a_swarm_without_networks_is_told_nothing)
{
    begin(2);
    given_service(g, "web", 2);
    struct id task = given_task(g, "web", 1, TASK_STATE__ASSIGNED, "n0");
    given_report(g, task, TASK_STATE__RUNNING);
    given_desired(g, task, TASK_STATE__SHUTDOWN);
    ck_assert(endpoints_may_stop(ep, task));
    pass_ms(SOON_MS);
    ck_assert_uint_eq(agents[0].notes + agents[1].notes, 0);
    end();
}
END_TEST

START_TEST(a_container_serves_while_it_runs_and_keeps_its_row_when_its_node_is_down)
{
    begin(2);
    struct id net = given_network(g, "front", "10.0.1.0/24");
    const char *host = store_node(g->store, agents[0].node)->o->description->hostname;
    CLEANUP(freep) char *first = xstrdup(host);
    struct id box = given_attachment(g, "box", first, net, 9);
    struct id web = service_on("web", &net, 1);
    task_at("web", 1, 5, 1, TASK_STATE__RUNNING);
    pass_ms(200);
    ck_assert(!task_row(1, net, box)->serving);
    ck_assert(service_row(1, net, store_task(g->store, box)->spec->service_id)->is_container);
    ck_assert(!service_row(1, net, web)->is_container);
    given_report(g, box, TASK_STATE__RUNNING);
    pass_ms(200);
    ck_assert(task_row(1, net, box)->serving);
    then_all_have(net, 2);
    given_node_state(g, first, NODE__STATE__DOWN);
    pass_ms(200);
    ck_assert(!task_row(1, net, box)->serving);
    ck_assert_uint_eq(task_row(1, net, box)->address, 9);
    end();
}
END_TEST

UNIT_MAIN("manager/endpoints/endpoints",
          a_task_is_known_where_its_network_is_and_serves_while_it_runs,
          who_has_no_task_on_the_network_any_more_is_told_so_after_a_moment,
          a_task_on_two_networks_is_on_both_with_its_address_there,
          a_service_changes_its_name_its_aliases_and_its_endpoint_mode,
          a_service_that_leaves_a_network_keeps_its_name_there_as_long_as_a_task_is_left,
          a_service_that_is_deleted_has_no_name_while_its_tasks_stop,
          a_host_that_moves_is_found_where_it_is,
          an_agent_beside_the_leader_is_where_its_manager_is, nothing_leads_to_a_host_that_is_lost,
          a_task_on_a_silent_node_serves_only_while_its_service_has_no_other,
          a_network_that_is_extended_is_told_again,
          every_node_is_a_way_in_while_something_is_published,
          a_swarm_without_networks_is_told_nothing,
          a_container_serves_while_it_runs_and_keeps_its_row_when_its_node_is_down)
