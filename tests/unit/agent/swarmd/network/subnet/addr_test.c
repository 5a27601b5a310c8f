/* addr_test.c - tests agent/swarmd/network/subnet/addr.c */
#include "agent/swarmd/network/subnet/addr.h"

#include <string.h>

#include "tests/lib/unit.h"

static struct subnet net(const char *text)
{
    struct subnet s;
    ck_assert_msg(subnet_parse(text, &s), "%s", text);
    return s;
}

START_TEST(a_subnet_is_read_and_written)
{
    ck_assert_str_eq(subnet_text(net("172.30.0.0/16")).s, "172.30.0.0/16");
    ck_assert_str_eq(subnet_text(net("0.0.0.0/0")).s, "0.0.0.0/0");
    struct subnet s;
    const char *const wrong[] = {
        "172.30.0.1/16", "172.30.0.0", "172.30.0.0/33", "172.30.0.0/", "172.30.0.0/-1",
        "1.2.3/8",       "/8",         "10.0.0.0/8x"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        ck_assert_msg(!subnet_parse(wrong[i], &s), "%s", wrong[i]);
}
END_TEST

START_TEST(subnets_overlap_when_one_holds_the_other)
{
    ck_assert(subnet_overlap(net("172.30.0.0/16"), net("172.30.4.0/24")));
    ck_assert(subnet_overlap(net("172.30.4.0/24"), net("172.30.0.0/16")));
    ck_assert(!subnet_overlap(net("172.30.0.0/16"), net("172.31.0.0/16")));
}
END_TEST

START_TEST(the_first_default_that_is_free_is_chosen)
{
    struct subnet s, taken[] = {net("172.17.0.0/16"), net("172.30.7.0/24"), net("172.28.0.0/15")};
    ck_assert(subnet_choose(NULL, 0, &s));
    ck_assert_str_eq(subnet_text(s).s, "172.17.0.0/16");
    ck_assert(subnet_choose(taken, 1, &s));
    ck_assert_str_eq(subnet_text(s).s, "172.30.0.0/16");
    ck_assert(subnet_choose(taken, 3, &s));
    ck_assert_str_eq(subnet_text(s).s, "172.27.0.0/16");
    struct subnet all[] = {net("172.16.0.0/12"), net("10.0.0.0/8")};
    ck_assert(subnet_choose(all, 2, &s));
    ck_assert_str_eq(subnet_text(s).s, "192.168.240.0/20");
    struct subnet everything = net("0.0.0.0/0");
    ck_assert(!subnet_choose(&everything, 1, &s));
}
END_TEST

START_TEST(an_address_given_back_is_the_last_to_be_used_again)
{
    struct addr_pool *p = addr_pool_new(net("10.1.0.0/29")); /* .2 to .6 */
    uint32_t a[5], again;
    struct err e = {0};
    for (int i = 0; i < 5; i++) {
        ck_assert_int_eq(addr_pool_take(p, &a[i], &e), 0);
        ck_assert_uint_eq(a[i] & 255, (unsigned)i + 2);
        if (i == 1)
            addr_pool_release(p, a[1]);
    }
    ck_assert_int_eq(addr_pool_take(p, &again, &e), 0);
    ck_assert_uint_eq(again, a[1]);
    ck_assert_int_eq(addr_pool_take(p, &again, &e), ERR_LIMIT);
    ck_assert_str_eq(
        e.msg,
        "no free address left in 10.1.0.0/29; remove unused containers, or use a larger subnet");
    addr_pool_free(p);
}
END_TEST

START_TEST(network_gateway_and_broadcast_cannot_be_claimed)
{
    struct subnet s = net("10.1.0.0/29");
    struct addr_pool *p = addr_pool_new(s);
    ck_assert(!addr_pool_claim(p, s.base));
    ck_assert(!addr_pool_claim(p, s.base + 1));
    ck_assert(!addr_pool_claim(p, s.base + 7));
    ck_assert(!addr_pool_claim(p, s.base + 8));
    ck_assert(addr_pool_claim(p, s.base + 2));
    ck_assert(!addr_pool_claim(p, s.base + 2));
    addr_pool_free(p);
}
END_TEST

START_TEST(a_mac_follows_from_the_address)
{
    uint8_t mac[6];
    mac_of_addr(0xac1e0102, mac);
    ck_assert_mem_eq(mac, ((uint8_t[]){0x02, 0x42, 172, 30, 1, 2}), 6);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/subnet/addr", a_subnet_is_read_and_written,
          subnets_overlap_when_one_holds_the_other, the_first_default_that_is_free_is_chosen,
          an_address_given_back_is_the_last_to_be_used_again,
          network_gateway_and_broadcast_cannot_be_claimed, a_mac_follows_from_the_address)
