/* tally_test.c - tests policy/tally.c. */
#include "agent/swarmd/network/overlay/policy/tally.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

static struct tally tally;
static int64_t now_ns;

static void refuse(const char *service, uint8_t id, uint32_t port)
{
    PolicyRefusal r = POLICY_REFUSAL__INIT;
    r.service_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t[ID_BYTES]){id}};
    r.kind = POLICY_REFUSAL__KIND__SERVICE;
    r.caller = (char *)"web";
    r.port = port;
    r.count = 1;
    r.last_at_ns = ++now_ns;
    tally_add(&tally, &r, service, "back");
}

START_TEST(a_scan_ends_in_one_row_and_loses_no_count)
{
    for (uint32_t port = 1; port <= 1000; port++)
        refuse("db", 1, port);
    refuse("db", 1, 1);

    ck_assert_uint_eq(tally.n, TALLY_SERVICE_ROWS_MAX + 1);
    ck_assert_uint_eq(tally.rows[0].refusal->count, 2);
    ck_assert_int_eq(tally.rows[tally.n - 1].refusal->kind, POLICY_REFUSAL__KIND__OTHER);
    ck_assert_uint_eq(tally.rows[tally.n - 1].refusal->count, 1000 - TALLY_SERVICE_ROWS_MAX);
    tally_done(&tally);
}
END_TEST

START_TEST(a_new_service_does_not_inherit_the_counts_of_its_name)
{
    refuse("db", 1, 80);
    refuse("db", 1, 81);
    refuse("db", 2, 80);

    ck_assert_uint_eq(tally.n, 1);
    ck_assert_uint_eq(tally.rows[0].refusal->count, 1);
    tally_done(&tally);
}
END_TEST

START_TEST(the_idlest_row_gives_way)
{
    for (int i = 0; i <= TALLY_ROWS_MAX; i++) {
        CLEANUP(freep) char *name = xasprintf("service%d", i);
        refuse("busy", 1, 80);
        refuse(name, 2, 80);
    }

    ck_assert_uint_eq(tally.n, TALLY_ROWS_MAX);
    ck_assert_uint_eq(tally.rows[0].refusal->count, TALLY_ROWS_MAX + 1);
    for (size_t i = 0; i < tally.n; i++)
        ck_assert_str_ne(tally.rows[i].service_name, "service0");
    tally_done(&tally);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/policy/tally", a_scan_ends_in_one_row_and_loses_no_count,
          a_new_service_does_not_inherit_the_counts_of_its_name, the_idlest_row_gives_way)
