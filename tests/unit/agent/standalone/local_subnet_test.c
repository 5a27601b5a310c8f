/* local_subnet_test.c - the addresses of a network of this host. */
#include "agent/standalone/local_subnet.h"
#include "common/json.h"
#include "proto/message.h"
#include "proto/network/network_address.h"
#include "proto/network/network_ipam.h"
#include "proto/spec/spec_json.h"
#include "tests/lib/unit.h"

static LocalNetwork *made[40];
static struct local_address own = {.name = "eth0"};
static struct local_ground ground = {.networks = made, .addresses = &own, .n_addresses = 1};
static struct err e;

/* `config`: one of IPAM.Config, or "". NULL: refused. */
static const Network *make(const char *config)
{
    CLEANUP(freep) char *text = xasprintf("{\"IPAM\":{\"Config\":[%s]}}", config);
    CLEANUP(json_decrefp) json_t *j = json_parse(text, strlen(text), NULL);
    LocalNetwork *o = SPEC_HEAP(LocalNetwork, local_network);
    o->network = SPEC_HEAP(Network, network);
    field_set(&o->name, "other");
    e = (struct err){0};
    ck_assert(cidr_parse("172.19.3.4/24", &own.cidr));
    ck_assert_int_eq(network_ipam_read(j, o->network, &e), 0);
    if (local_subnet_complete(o->network, &ground, &e) < 0) {
        message_wipe_free(o);
        return NULL;
    }
    made[ground.n_networks++] = o;
    return o->network;
}

static void done(void)
{
    while (ground.n_networks > 0)
        message_wipe_free(made[--ground.n_networks]);
}

static void then_subnet(const Network *n, const char *subnet)
{
    struct cidr_text is = cidr_text(network_subnet(n, 0));
    ck_assert_str_eq(is.s, subnet);
}

START_TEST(a_subnet_is_chosen_beside_those_of_the_host_and_of_others_until_none_is_left)
{
    const Network *first = make(""), *second = make("");
    then_subnet(first, "172.18.0.0/16");
    then_subnet(second, "172.20.0.0/16");
    ck_assert_uint_ne(first->vni, second->vni);
    while (make("") != NULL)
        ck_assert_uint_lt(ground.n_networks, ARRAY_SIZE(made));
    then_subnet(made[ground.n_networks - 1]->network, "192.168.240.0/20");
    ck_assert_ptr_nonnull(strstr(e.msg, "--subnet"));
    done();
}
END_TEST

START_TEST(a_subnet_that_is_somebodys_is_refused_with_his_name)
{
    ck_assert_ptr_nonnull(make("{\"Subnet\":\"10.5.0.0/16\"}"));
    ck_assert_ptr_null(make("{\"Subnet\":\"10.5.7.0/24\"}"));
    ck_assert_ptr_nonnull(strstr(e.msg, "network other"));
    ck_assert_ptr_null(make("{\"Subnet\":\"172.16.0.0/12\"}"));
    ck_assert_ptr_nonnull(strstr(e.msg, "interface eth0"));
    done();
}
END_TEST

START_TEST(addresses_come_from_the_range_around_the_gateway_and_others_are_for_who_asks)
{
    const Network *n = make(
        "{\"Subnet\":\"10.5.0.0/24\",\"IPRange\":\"10.5.0.248/29\",\"Gateway\":\"10.5.0.252\"}");
    CLEANUP(numbers_done) struct numbers taken = {0};
    static const uint32_t given[] = {248, 249, 250, 251, 253, 254};
    uint32_t number = 0;
    for (size_t i = 0; i < ARRAY_SIZE(given); i++) {
        ck_assert_int_eq(local_subnet_pick(n, &taken, "", &number, &e), 0);
        ck_assert_uint_eq(number, given[i]);
        numbers_add(&taken, number);
    }
    ck_assert_int_eq(local_subnet_pick(n, &taken, "", &number, &e), ERR_LIMIT);
    ck_assert_int_eq(local_subnet_pick(n, &taken, "10.5.0.249", &number, &e), ERR_EXISTS);
    ck_assert_int_eq(local_subnet_pick(n, &taken, "10.5.0.252", &number, &e), ERR_INVALID);
    ck_assert_int_eq(local_subnet_pick(n, &taken, "10.6.0.9", &number, &e), ERR_INVALID);
    ck_assert_int_eq(local_subnet_pick(n, &taken, "10.5.0.9", &number, &e), 0);
    ck_assert_uint_eq(number, 9);
    done();
}
END_TEST

UNIT_MAIN("agent/standalone/local_subnet",
          a_subnet_is_chosen_beside_those_of_the_host_and_of_others_until_none_is_left,
          a_subnet_that_is_somebodys_is_refused_with_his_name,
          addresses_come_from_the_range_around_the_gateway_and_others_are_for_who_asks)
