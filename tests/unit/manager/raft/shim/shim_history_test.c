/* shim_history_test.c - reading the configuration in a log entry. */
#include "manager/raft/shim/shim_history.h"

#include "tests/lib/unit.h"

START_TEST(a_configuration_that_is_cut_short_anywhere_is_corrupt)
{
    uint8_t bytes[] = {[0] = 1 /* format */,
                       [1] = 1 /* servers */,
                       [9] = 7 /* id */,
                       [17] = 'a' /* address */,
                       [19] = RAFT_VOTER};
    struct raft_buffer buf = {.base = bytes};
    struct raft_configuration conf;
    for (buf.len = 0; buf.len < sizeof(bytes); buf.len++)
        ck_assert_int_eq(shim_config_decode(&buf, &conf, NULL), ERR_CORRUPT);

    ck_assert_int_eq(shim_config_decode(&buf, &conf, NULL), 0);
    ck_assert_uint_eq(conf.n, 1);
    ck_assert_uint_eq(conf.servers[0].id, 7);
    ck_assert_str_eq(conf.servers[0].address, "a");
    ck_assert_int_eq(conf.servers[0].role, RAFT_VOTER);
    raft_configuration_close(&conf);
}
END_TEST

UNIT_MAIN("manager/raft/shim/shim_history", a_configuration_that_is_cut_short_anywhere_is_corrupt)
