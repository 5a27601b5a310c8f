/* ledger_test.c - tests agent/network/bridge/ledger.c */
#include "agent/network/bridge/ledger.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static char dir[] = "/tmp/swarm-ledger-test-XXXXXX";

static void given_file(const char *text)
{
    CLEANUP(freep) char *path = xasprintf("%s/network.json", dir);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, path, text, strlen(text), 0600, NULL), 0);
}

START_TEST(what_was_saved_is_loaded)
{
    ck_assert_ptr_nonnull(mkdtemp(dir));
    struct network_port ports[] = {
        {.proto = IPPROTO_TCP, .host_port = 8080, .container_port = 80},
        {.proto = IPPROTO_UDP, .host_ip = {0x0100007f}, .host_port = 53, .container_port = 5353}};
    ports[1].clients = clients_read((char *[]){(char *)"10.0.0.0/8"}, 1);
    struct ledger a, b;
    ledger_init(&a);
    a.has_subnet = subnet_parse("172.30.0.0/16", &a.subnet);
    ledger_add(&a, ledger_record_new("web", 0xac1e0002, ports, 2));
    ledger_add(&a, ledger_record_new("db", 0xac1e0003, NULL, 0));
    ck_assert_int_eq(ledger_save(&a, dir, NULL), 0);

    ledger_init(&b);
    ck_assert_int_eq(ledger_load(&b, dir, NULL), 0);
    ck_assert(b.has_subnet);
    ck_assert_str_eq(subnet_text(b.subnet).s, "172.30.0.0/16");
    ck_assert_uint_eq(b.by_id.len, 2);
    const struct ledger_record *web = ledger_get(&b, "web");
    ck_assert_uint_eq(web->addr, 0xac1e0002);
    ck_assert_uint_eq(web->ports_len, 2);
    ck_assert_uint_eq(web->ports[1].proto, IPPROTO_UDP);
    ck_assert_uint_eq(web->ports[1].host_ip.s_addr, 0x0100007f);
    ck_assert_uint_eq(web->ports[1].host_port, 53);
    ck_assert_uint_eq(web->ports[1].container_port, 5353);
    ck_assert(!web->ports[0].clients.are_limited);
    ck_assert(clients_equal(&web->ports[1].clients, &ports[1].clients));
    ck_assert_int_eq(web->held[0], -1);
    ledger_done(&a);
    ledger_done(&b);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}
END_TEST

START_TEST(a_missing_file_is_an_empty_set_and_a_broken_one_an_error)
{
    ck_assert_ptr_nonnull(mkdtemp(dir));
    struct ledger rs;
    ledger_init(&rs);
    ck_assert_int_eq(ledger_load(&rs, dir, NULL), 0);
    ck_assert_uint_eq(rs.by_id.len, 0);
    const char *const broken[] = {
        "",
        "[]",
        "{\"version\":2}",
        "{\"version\":1,\"attachments\":[{}]}",
        "{\"version\":1,\"attachments\":[{\"id\":\"a\",\"addr\":\"x\"}]}",
        "{\"version\":1,\"attachments\":[{\"id\":\"a\",\"addr\":\"1.2.3.4\",\"ports\":[{}]}]}",
    };
    for (size_t i = 0; i < ARRAY_SIZE(broken); i++) {
        struct err e = {0};
        given_file(broken[i]);
        ck_assert_msg(ledger_load(&rs, dir, &e) == ERR_CORRUPT, "%s", broken[i]);
        ck_assert_ptr_nonnull(strstr(e.msg, "network.json"));
    }
    ledger_done(&rs);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}
END_TEST

START_TEST(a_port_collides_on_every_address_or_the_same)
{
    struct ledger rs;
    ledger_init(&rs);
    struct network_port p = {
        .proto = IPPROTO_TCP, .host_ip = {0x0100007f}, .host_port = 80, .container_port = 1};
    ledger_add(&rs, ledger_record_new("a", 0xac1e0002, &p, 1));
    ck_assert_ptr_nonnull(ledger_port_owner(&rs, &p));
    p.host_ip.s_addr = 0x0200007f;
    ck_assert_ptr_null(ledger_port_owner(&rs, &p));
    p.host_ip.s_addr = INADDR_ANY;
    ck_assert_ptr_nonnull(ledger_port_owner(&rs, &p));
    p.proto = IPPROTO_UDP;
    ck_assert_ptr_null(ledger_port_owner(&rs, &p));
    ledger_done(&rs);
}
END_TEST

UNIT_MAIN("agent/network/bridge/ledger", what_was_saved_is_loaded,
          a_missing_file_is_an_empty_set_and_a_broken_one_an_error,
          a_port_collides_on_every_address_or_the_same)
