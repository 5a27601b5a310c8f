/* Which networks may be made, changed and removed. */
#include "tests/lib/unit.h"

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "proto/message.h"
#include "tests/lib/given.h"

static const struct resource *the_network(struct given *g, const char *name)
{
    const struct resource *r = store_resource_named(g->store, RESOURCE__KIND__NETWORK, name);
    ck_assert_ptr_nonnull(r);
    return r;
}

static Resource *a_copy(struct given *g, const char *name)
{
    return message_copy(&the_network(g, name)->o->base);
}

/* May there be a network like this under that id? */
static struct err ask_for(struct given *g, const Resource *like, struct id id)
{
    struct err e;
    Change *c = given_change(g);
    change_require_network_free(c, id, like->network);
    (void)given_try(g, c, &e);
    return e;
}

static void then_refused(struct err e, int code, const char *words, struct id id)
{
    CLEANUP(freep) char *expected = xasprintf("%s (%s)", words, id_text(id).s);
    ck_assert_int_eq(e.code, code);
    ck_assert_str_eq(e.msg, expected);
}

START_TEST(a_vni_and_a_subnet_belong_to_one_network)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/24"), other = {.b = {1}};
    Resource *r = a_copy(g, "web");
    ck_assert_int_eq(ask_for(g, r, web).code, 0);
    then_refused(ask_for(g, r, other), ERR_EXISTS, "network web has the VNI 4097", web);
    r->network->vni++;
    then_refused(ask_for(g, r, other), ERR_EXISTS, "network web has the subnet 10.0.1.0/24", web);
    r->network->subnets[0]->address = 0x0a000000; /* 10.0.0.0/16: around it */
    r->network->subnets[0]->gateway = 0;
    r->network->subnets[0]->prefix = 16;
    then_refused(ask_for(g, r, other), ERR_EXISTS, "network web has the subnet 10.0.1.0/24", web);
    r->network->subnets[0]->address = 0x0a010000;
    ck_assert_int_eq(ask_for(g, r, other).code, 0);
    r->network->subnets[0]->prefix = 0;
    ck_assert_int_eq(ask_for(g, r, other).code, ERR_INVALID);
    object_free(r);
    given_free(g);
}
END_TEST

START_TEST(a_swarm_has_one_ingress_network)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/24");
    Resource *r = a_copy(g, "web");
    r->network->ingress = true;
    Change *c = given_change(g);
    change_put_resource(c, message_copy(&r->base));
    given_update(g, c);
    ck_assert_int_eq(ask_for(g, r, web).code, 0);
    r->network->vni++;
    r->network->subnets[0]->address = 0x0a010000;
    r->network->subnets[0]->gateway = 0;
    struct err e = ask_for(g, r, (struct id){.b = {1}});
    ck_assert_int_eq(e.code, ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(e.msg, "is already present"));
    r->network->ingress = false;
    ck_assert_int_eq(ask_for(g, r, (struct id){.b = {1}}).code, 0);
    object_free(r);
    given_free(g);
}
END_TEST

START_TEST(ipv6_subnets_do_not_overlap_either)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/24");
    static const uint8_t base[16] = {0xfd, 0, 0, 1};
    Resource *r = a_copy(g, "web");
    field_set_bytes(&r->network->ipv6_base, base, sizeof(base));
    r->network->ipv6_prefix = 64;
    Change *c = given_change(g);
    change_put_resource(c, message_copy(&r->base)); /* it may get some later */
    given_update(g, c);
    r->network->vni++;
    r->network->subnets[0]->address = 0x0a010000;
    r->network->subnets[0]->gateway = 0;
    then_refused(ask_for(g, r, (struct id){.b = {1}}), ERR_EXISTS,
                 "network web has the subnet fd00:1::/64", web);
    object_free(r);
    given_free(g);
}
END_TEST

static struct err remove_network(struct given *g, struct id network)
{
    struct err e;
    Change *c = given_change(g);
    change_require_network_unused(c, network);
    change_remove_resource(c, network);
    (void)given_try(g, c, &e);
    return e;
}

START_TEST(a_network_that_a_service_uses_stays)
{
    struct given *g = given_new();
    given_node(g, "a");
    struct id web = given_network(g, "web", "10.0.1.0/24");
    struct id idle = given_network(g, "idle", "10.0.2.0/24");
    ServiceSpec *spec = given_spec("db", 0);
    given_attached(spec, web);
    given_service_of(g, spec);
    struct err e = remove_network(g, web);
    ck_assert_int_eq(e.code, ERR_PRECONDITION);
    CLEANUP(freep)
    char *words = xasprintf("network %s is in use by service %s", id_text(web).s,
                            id_text(store_service_named(g->store, "db")->id).s);
    ck_assert_str_eq(e.msg, words);
    ck_assert_int_eq(remove_network(g, idle).code, 0);
    ck_assert_ptr_null(store_resource(g->store, idle));

    struct id t = given_task(g, "db", 1, TASK_STATE__RUNNING, "a");
    given_update_service(g, given_spec("db", 0)); /* off it, but not yet its task */
    ck_assert_int_eq(remove_network(g, web).code, ERR_PRECONDITION);
    given_desired(g, t, TASK_STATE__SHUTDOWN);
    ck_assert_int_eq(remove_network(g, web).code, 0);
    given_free(g);
}
END_TEST

START_TEST(a_service_and_its_network_can_be_removed_at_once)
{
    struct given *g = given_new();
    given_node(g, "a");
    struct id web = given_network(g, "web", "10.0.1.0/24");
    ServiceSpec *spec = given_spec("db", 1);
    given_attached(spec, web);
    struct id db = given_service_of(g, spec);
    given_task(g, "db", 1, TASK_STATE__RUNNING, "a");
    Change *c = given_change(g);
    change_remove_service(c, db);
    given_update(g, c);
    ck_assert_int_eq(remove_network(g, web).code, 0);
    given_free(g);
}
END_TEST

static int put_network(struct given *g, Resource *take)
{
    Change *c = given_change(g);
    change_put_resource(c, take);
    return given_try(g, c, NULL);
}

START_TEST(a_network_can_be_extended_but_never_renumbered)
{
    struct given *g = given_new();
    given_network(g, "web", "10.0.1.0/24");
    Resource *r = a_copy(g, "web");
    object_free(STEAL(r->network));
    ck_assert_int_eq(put_network(g, r), ERR_INVALID);
    r = a_copy(g, "web");
    r->network->vni = 9;
    ck_assert_int_eq(put_network(g, r), ERR_INVALID);
    r = a_copy(g, "web");
    r->network->subnets[0]->prefix = 23;
    r->network->subnets[0]->address = 0x0a000000;
    ck_assert_int_eq(put_network(g, r), ERR_INVALID);

    r = a_copy(g, "web");
    r->network->subnets = xreallocarray(r->network->subnets, 2, sizeof(*r->network->subnets));
    r->network->subnets[1] = message_copy(&r->network->subnets[0]->base);
    r->network->subnets[1]->address = 0x0a000900;
    r->network->subnets[1]->gateway = 0;
    r->network->n_subnets = 2;
    ck_assert_int_eq(put_network(g, r), 0);
    ck_assert_uint_eq(the_network(g, "web")->o->network->n_subnets, 2);
    given_free(g);
}
END_TEST

START_TEST(only_a_network_that_makes_sense_is_kept)
{
    struct given *g = given_new();
    given_network(g, "web", "10.0.1.0/24");
    Resource *r = a_copy(g, "web");
    field_set_id(&r->id, (struct id){.b = {1}});
    field_set(&r->name, "other");
    r->network->n_subnets = 0;
    object_free(r->network->subnets[0]);
    ck_assert_int_eq(put_network(g, message_copy(&r->base)), ERR_INVALID);
    object_free(STEAL(r->network));
    ck_assert_int_eq(put_network(g, r), 0); /* as old ones are */
    r = a_copy(g, "web");
    field_set_id(&r->id, (struct id){.b = {2}});
    r->kind = RESOURCE__KIND__SECRET;
    ck_assert_int_eq(put_network(g, r), ERR_INVALID);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/store/check_network", a_vni_and_a_subnet_belong_to_one_network,
          a_swarm_has_one_ingress_network, ipv6_subnets_do_not_overlap_either,
          a_network_that_a_service_uses_stays, a_service_and_its_network_can_be_removed_at_once,
          a_network_can_be_extended_but_never_renumbered, only_a_network_that_makes_sense_is_kept)
