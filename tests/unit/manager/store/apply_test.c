/* Verdicts, atomicity, repeats: what one entry does to a store. */
#include "tests/lib/unit.h"

#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/lib/given.h"

/* The verdict of a change that holds nothing but what `fill` requires and a mark that shows whether
 * the operations were done. */
static struct err verdict(struct given *g, Change *c)
{
    struct err e;
    size_t before = store_resource_count(g->store);
    Resource *mark = xmalloc(sizeof(*mark));
    resource__init(mark);
    field_set_id(&mark->id, id_new(g->loop));
    mark->kind = RESOURCE__KIND__CONFIG;
    mark->name = xasprintf("mark-%zu", before);
    change_put_resource(c, mark);
    int rv = given_try(g, c, &e);
    ck_assert_int_eq(rv, e.code);
    ck_assert_uint_eq(store_resource_count(g->store), before + (rv == 0 ? 1 : 0));
    return e;
}

static Resource *a_secret(struct given *g, const char *name)
{
    Resource *r = xmalloc(sizeof(*r));
    resource__init(r);
    field_set_id(&r->id, id_new(g->loop));
    r->kind = RESOURCE__KIND__SECRET;
    r->name = xstrdup(name);
    return r;
}

static Service *a_service(struct given *g, const char *name)
{
    Service *svc = xmalloc(sizeof(*svc));
    service__init(svc);
    field_set_id(&svc->id, id_new(g->loop));
    svc->spec = given_spec(name, 1);
    return svc;
}

START_TEST(an_update_names_the_version_it_read)
{
    struct given *g = given_new();
    struct id web = given_service(g, "web", 1);
    uint64_t version = the_service(g, "web")->o->version;

    Change *c = given_change(g);
    change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, web, version);
    ck_assert_int_eq(verdict(g, c).code, 0);

    given_update_service(g, given_spec("web", 2));
    c = given_change(g);
    change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, web, version);
    struct err e = verdict(g, c);
    ck_assert_int_eq(e.code, ERR_CONFLICT);
    ck_assert_str_eq(e.msg, "update out of sequence");

    c = given_change(g);
    change_require_version(c, OBJECT_KIND__OBJECT_NODE, web, version);
    ck_assert_int_eq(verdict(g, c).code, ERR_NOT_FOUND);
    given_free(g);
}
END_TEST

START_TEST(an_updates_progress_does_not_put_the_next_update_out_of_sequence)
{
    struct given *g = given_new();
    struct id web = given_service(g, "web", 1);
    const struct service *svc = the_service(g, "web");
    uint64_t version = svc->o->version, generation = svc->generation;

    UpdateStatus status = UPDATE_STATUS__INIT;
    status.state = UPDATE_STATUS__STATE__UPDATING;
    Change *c = given_change(g);
    change_update_status(c, web, &status);
    given_update(g, c);

    svc = the_service(g, "web");
    ck_assert_int_eq(svc->o->update_status->state, UPDATE_STATUS__STATE__UPDATING);
    ck_assert_uint_eq(svc->o->version, version);
    ck_assert_uint_gt(svc->generation, generation);
    given_free(g);
}
END_TEST

START_TEST(what_must_exist_or_be_absent_is_checked)
{
    struct given *g = given_new();
    struct id a = given_node(g, "a");
    struct id nobody = id_new(g->loop);

    Change *c = given_change(g);
    change_require_exists(c, OBJECT_KIND__OBJECT_NODE, a);
    change_require_absent(c, OBJECT_KIND__OBJECT_NODE, nobody);
    ck_assert_int_eq(verdict(g, c).code, 0);
    c = given_change(g);
    change_require_exists(c, OBJECT_KIND__OBJECT_NODE, nobody);
    ck_assert_int_eq(verdict(g, c).code, ERR_NOT_FOUND);
    c = given_change(g);
    change_require_absent(c, OBJECT_KIND__OBJECT_NODE, a);
    ck_assert_int_eq(verdict(g, c).code, ERR_EXISTS);
    given_free(g);
}
END_TEST

START_TEST(a_name_is_free_for_its_holder_only)
{
    struct given *g = given_new();
    struct id web = given_service(g, "web", 1);

    Change *c = given_change(g);
    change_require_name_free(c, OBJECT_KIND__OBJECT_SERVICE, web, "web");
    ck_assert_int_eq(verdict(g, c).code, 0);
    c = given_change(g);
    change_require_name_free(c, OBJECT_KIND__OBJECT_SERVICE, id_new(g->loop), "web");
    struct err e = verdict(g, c);
    ck_assert_int_eq(e.code, ERR_EXISTS);
    ck_assert_str_eq(e.msg, "name conflicts with an existing object: service web already exists");
    given_free(g);
}
END_TEST

START_TEST(two_services_never_have_one_name_whatever_was_required)
{
    struct given *g = given_new();
    given_service(g, "web", 1);

    Change *c = given_change(g);
    change_put_service(c, a_service(g, "web"));
    ck_assert_int_eq(given_try(g, c, NULL), ERR_EXISTS);

    c = given_change(g); /* twice in one change: neither is done */
    change_put_service(c, a_service(g, "db"));
    change_put_service(c, a_service(g, "db"));
    ck_assert_int_eq(given_try(g, c, NULL), ERR_EXISTS);
    ck_assert_uint_eq(store_service_count(g->store), 1);

    c = given_change(g); /* the old one goes first */
    change_remove_service(c, the_service(g, "web")->id);
    change_put_service(c, a_service(g, "web"));
    given_update(g, c);
    ck_assert_uint_eq(store_service_count(g->store), 1);
    given_free(g);
}
END_TEST

START_TEST(names_of_resources_are_unique_within_a_kind)
{
    struct given *g = given_new();
    Change *c = given_change(g);
    change_put_resource(c, a_secret(g, "key"));
    given_update(g, c);

    c = given_change(g);
    change_put_resource(c, a_secret(g, "key"));
    struct err e;
    ck_assert_int_eq(given_try(g, c, &e), ERR_EXISTS);
    ck_assert_str_eq(e.msg, "secret key already exists");

    c = given_change(g);
    Resource *config = a_secret(g, "key");
    config->kind = RESOURCE__KIND__CONFIG;
    change_put_resource(c, config);
    given_update(g, c);
    ck_assert_ptr_ne(store_resource_named(g->store, RESOURCE__KIND__SECRET, "key"),
                     store_resource_named(g->store, RESOURCE__KIND__CONFIG, "key"));
    given_free(g);
}
END_TEST

START_TEST(a_published_port_belongs_to_one_service)
{
    struct given *g = given_new();
    ServiceSpec *spec = given_spec("web", 1);
    spec->ports = xcalloc(1, sizeof(*spec->ports));
    spec->ports[0] = xmalloc(sizeof(PortConfig));
    port_config__init(spec->ports[0]);
    spec->ports[0]->published_port = 8080;
    spec->n_ports = 1;
    struct id web = given_service_of(g, spec);

    Change *c = given_change(g);
    change_require_ingress_port_free(c, web, PORT_CONFIG__PROTOCOL__TCP, 8080);
    change_require_ingress_port_free(c, id_new(g->loop), PORT_CONFIG__PROTOCOL__UDP, 8080);
    ck_assert_int_eq(verdict(g, c).code, 0);
    c = given_change(g);
    change_require_ingress_port_free(c, id_new(g->loop), PORT_CONFIG__PROTOCOL__TCP, 8080);
    struct err e = verdict(g, c);
    ck_assert_int_eq(e.code, ERR_INVALID);
    CLEANUP(freep)
    char *expected = xasprintf(
        "port '8080' is already in use by service 'web' (%s) as an ingress port", id_text(web).s);
    ck_assert_str_eq(e.msg, expected);
    given_free(g);
}
END_TEST

START_TEST(a_role_can_be_required)
{
    struct given *g = given_new();
    struct id a = given_node(g, "a");

    Change *c = given_change(g);
    change_require_node_role(c, a, NODE_SPEC__ROLE__WORKER);
    ck_assert_int_eq(verdict(g, c).code, 0);
    c = given_change(g);
    change_require_node_role(c, a, NODE_SPEC__ROLE__MANAGER);
    ck_assert_int_eq(verdict(g, c).code, ERR_PRECONDITION);
    given_free(g);
}
END_TEST

static struct id given_manager(struct given *g, const char *name)
{
    struct id id = given_node(g, name);
    Node *o = node_copy(store_node(g->store, id)->o);
    o->spec->role = NODE_SPEC__ROLE__MANAGER;
    Change *c = given_change(g);
    change_put_node(c, o);
    ck_assert_int_eq(verdict(g, c).code, 0);
    return id;
}

static Change *demotion(struct given *g, struct id id)
{
    Node *o = node_copy(store_node(g->store, id)->o);
    o->spec->role = NODE_SPEC__ROLE__WORKER;
    Change *c = given_change(g);
    change_require_version(c, OBJECT_KIND__OBJECT_NODE, id, o->version);
    change_require_another_manager(c, id);
    change_put_node(c, o);
    return c;
}

START_TEST(of_two_demotions_at_once_one_leaves_a_manager)
{
    struct given *g = given_new();
    struct id a = given_manager(g, "a"), b = given_manager(g, "b");
    Change *first = demotion(g, a), *second = demotion(g, b); /* each saw the other */
    ck_assert_int_eq(verdict(g, first).code, 0);
    struct err e = verdict(g, second);
    ck_assert_int_eq(e.code, ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(e.msg, "attempting to demote the last manager of the swarm"));
    ck_assert_int_eq(store_node(g->store, b)->o->spec->role, NODE_SPEC__ROLE__MANAGER);
    given_free(g);
}
END_TEST

START_TEST(a_request_that_is_repeated_gets_its_first_verdict)
{
    struct given *g = given_new();
    const uint8_t request[16] = "request 1";
    struct err e;

    Change *c = given_change(g);
    change_request_id(c, request);
    change_require_name_free(c, OBJECT_KIND__OBJECT_SERVICE, id_new(g->loop), "web");
    change_put_service(c, a_service(g, "web"));
    ck_assert_int_eq(given_try(g, c, NULL), 0);

    c = given_change(g); /* would fail now: the name is taken, by itself */
    change_request_id(c, request);
    change_require_name_free(c, OBJECT_KIND__OBJECT_SERVICE, id_new(g->loop), "web");
    change_put_service(c, a_service(g, "web"));
    ck_assert_int_eq(given_try(g, c, NULL), 0);
    ck_assert_uint_eq(store_service_count(g->store), 1);

    const uint8_t other[16] = "request 2";
    for (int i = 0; i < 2; i++) { /* a refusal is remembered with its words */
        c = given_change(g);
        change_request_id(c, other);
        if (i == 0)
            change_put_service(c, a_service(g, "web"));
        ck_assert_int_eq(given_try(g, c, &e), ERR_EXISTS);
        ck_assert_str_eq(e.msg,
                         "name conflicts with an existing object: service web already exists");
    }
    given_free(g);
}
END_TEST

/* Applies an entry of one change with a request id and nothing else; its verdict's index. */
static uint64_t apply_request(struct store *s, uint64_t index, uint64_t request)
{
    uint8_t id[16] = {0};
    memcpy(id, &request, sizeof(request));
    Change *c = change_new(1);
    change_request_id(c, id);
    change_seal(c);
    Entry entry = ENTRY__INIT;
    entry.changes = &c;
    entry.n_changes = 1;
    uint8_t bytes[256];
    ck_assert_uint_le(entry__get_packed_size(&entry), sizeof(bytes));
    size_t n = entry__pack(&entry, bytes);
    change_free(c);
    struct verdicts v;
    ck_assert_int_eq(store_apply(s, index, bytes, n, &v, NULL), 0);
    uint64_t at = v.v[0].index;
    verdicts_done(&v);
    return at;
}

START_TEST(verdicts_are_forgotten_oldest_first)
{
    struct store *s = store_new();
    uint64_t index = 1;
    for (uint64_t i = 1; i <= STORE_VERDICTS_MAX; i++)
        ck_assert_uint_eq(apply_request(s, ++index, i), i + 1);
    ck_assert_uint_eq(apply_request(s, ++index, 1), 2); /* all are still known */
    uint64_t before = ++index;
    ck_assert_uint_eq(apply_request(s, before, STORE_VERDICTS_MAX + 1), before); /* drives out 1 */
    ck_assert_uint_eq(apply_request(s, ++index, 2), 3);
    uint64_t again = ++index;
    ck_assert_uint_eq(apply_request(s, again, 1), again); /* drives out 2 */
    ck_assert_uint_eq(apply_request(s, ++index, 3), 4);
    again = ++index;
    ck_assert_uint_eq(apply_request(s, again, 2), again);
    store_free(s);
}
END_TEST

START_TEST(a_bad_operation_costs_the_whole_change_and_nothing_else)
{
    struct given *g = given_new();
    given_service(g, "web", 1);
    uint64_t digest = store_digest(g->store);
    Change *c = given_change(g);
    change_put_resource(c, a_secret(g, "key"));
    Service *bad = a_service(g, "db");
    object_free(STEAL(bad->spec));
    change_put_service(c, bad);
    ck_assert_int_eq(given_try(g, c, NULL), ERR_INVALID);
    ck_assert_ptr_null(store_resource_named(g->store, RESOURCE__KIND__SECRET, "key"));
    ck_assert_uint_ne(store_digest(g->store), digest); /* the index moved */
    given_free(g);
}
END_TEST

/* The verdict of a node put with this role and availability. */
static int put_node(int role, int availability)
{
    struct given *g = given_new();
    given_node(g, "a");
    Node *o = node_copy(the_node(g, "a")->o);
    o->spec->role = (NodeSpec__Role)role;
    o->spec->availability = (NodeSpec__Availability)availability;
    Change *c = given_change(g);
    change_put_node(c, o);
    int rv = given_try(g, c, NULL);
    given_free(g);
    return rv;
}

START_TEST(a_node_of_no_known_role_or_availability_is_not_put)
{
    ck_assert_int_eq(put_node(NODE_SPEC__ROLE__MANAGER, NODE_SPEC__AVAILABILITY__DRAIN), 0);
    ck_assert_int_eq(put_node(NODE_SPEC__ROLE__WORKER, 3), ERR_INVALID);
    ck_assert_int_eq(put_node(NODE_SPEC__ROLE__WORKER, 0x7fffffff), ERR_INVALID);
    ck_assert_int_eq(put_node(2, NODE_SPEC__AVAILABILITY__ACTIVE), ERR_INVALID);
}
END_TEST

/* The verdict of a report with such a port. */
static int report_port(int protocol, int mode)
{
    struct given *g = given_new();
    struct id a = given_node(g, "a");
    given_service(g, "web", 1);
    struct id t = given_task(g, "web", 1, TASK_STATE__STARTING, "a");
    PortConfig port = PORT_CONFIG__INIT, *ports[] = {&port};
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__RUNNING;
    status.ports = ports;
    status.n_ports = 1;
    port.protocol = (PortConfig__Protocol)protocol;
    port.mode = (PortConfig__Mode)mode;
    Change *c = given_change(g);
    change_report_task(c, t, a, &status);
    int rv = given_try(g, c, NULL);
    given_free(g);
    return rv;
}

START_TEST(a_status_with_a_port_of_no_protocol_is_not_kept)
{
    ck_assert_int_eq(report_port(PORT_CONFIG__PROTOCOL__SCTP, PORT_CONFIG__MODE__HOST), 0);
    ck_assert_int_eq(report_port(3, PORT_CONFIG__MODE__HOST), ERR_INVALID);
    ck_assert_int_eq(report_port(0x7fffffff, PORT_CONFIG__MODE__HOST), ERR_INVALID);
    ck_assert_int_eq(report_port(PORT_CONFIG__PROTOCOL__TCP, 2), ERR_INVALID);
}
END_TEST

START_TEST(an_entry_of_a_newer_manager_stops_before_anything_is_done)
{
    struct store *s = store_new();
    struct err e;
    /* Entry { changes { operations { field 99: "" } } } */
    const uint8_t unknown[] = {0x12, 0x05, 0x22, 0x03, 0x9a, 0x06, 0x00};
    ck_assert_int_eq(store_apply(s, 2, unknown, sizeof(unknown), NULL, &e), ERR_UNIMPLEMENTED);
    ck_assert_ptr_nonnull(strstr(e.msg, "upgrade"));
    /* Entry { feature_level: 2 } */
    const uint8_t level[] = {0x08, STORE_FEATURE_LEVEL + 1};
    ck_assert_int_eq(store_apply(s, 2, level, sizeof(level), NULL, &e), ERR_UNIMPLEMENTED);
    /* Entry { changes { preconditions { kind: 99 } } } */
    const uint8_t condition[] = {0x12, 0x04, 0x1a, 0x02, 0x08, 99};
    ck_assert_int_eq(store_apply(s, 2, condition, sizeof(condition), NULL, &e), ERR_UNIMPLEMENTED);
    ck_assert_int_eq(store_apply(s, 2, "\xff\xff", 2, NULL, &e), ERR_CORRUPT);
    ck_assert_uint_eq(store_index(s), 0);
    store_free(s);
}
END_TEST

START_TEST(what_a_worker_sends_cannot_make_an_entry_unreadable)
{
    struct given *g = given_new();
    given_node(g, "a");
    /* NodeDescription { resources { field 0: 7 } }, its key written in two bytes */
    const uint8_t evil[] = {0x1a, 0x03, 0x80, 0x00, 0x07};
    NodeReport *r = xmalloc(sizeof(*r));
    node_report__init(r);
    field_set_id(&r->node_id, the_node(g, "a")->id);
    r->keep_state = true;
    r->description = node_description__unpack(NULL, sizeof(evil), evil);
    ck_assert_ptr_nonnull(r->description);
    field_set(&r->description->hostname, "a");
    ck_assert_uint_eq(r->description->resources->base.n_unknown_fields, 1);
    Change *c = given_change(g);
    change_report_node(c, r);
    given_update(g, c); /* every manager would stop here */

    struct frozen *f = store_freeze(g->store);
    given_node_state(g, "a", NODE__STATE__DOWN); /* copies the node */
    frozen_unref(f);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/store/apply", a_node_of_no_known_role_or_availability_is_not_put,
          a_status_with_a_port_of_no_protocol_is_not_kept,
          what_a_worker_sends_cannot_make_an_entry_unreadable, an_update_names_the_version_it_read,
          an_updates_progress_does_not_put_the_next_update_out_of_sequence,
          what_must_exist_or_be_absent_is_checked, a_name_is_free_for_its_holder_only,
          two_services_never_have_one_name_whatever_was_required,
          names_of_resources_are_unique_within_a_kind, a_published_port_belongs_to_one_service,
          a_role_can_be_required, of_two_demotions_at_once_one_leaves_a_manager,
          a_request_that_is_repeated_gets_its_first_verdict, verdicts_are_forgotten_oldest_first,
          a_bad_operation_costs_the_whole_change_and_nothing_else,
          an_entry_of_a_newer_manager_stops_before_anything_is_done)
