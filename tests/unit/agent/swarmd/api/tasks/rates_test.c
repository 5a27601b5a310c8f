/* rates_test.c - counters become rates. */
#include "agent/swarmd/api/tasks/rates.h"
#include "tests/lib/unit.h"

START_TEST(a_rate_is_per_second_and_never_negative)
{
    const struct stats_sample sample = {
        .group.cpu_ns = 1250000000,
        .links = {{.rx_bytes = 300, .tx_bytes = 10}, {.rx_bytes = 200, .tx_bytes = 10}},
        .n_links = 2};
    const struct rate_counters before = {
        .at_ns = 1000000000, .cpu_ns = 1000000000, .rx_bytes = 100, .tx_bytes = 900};
    const struct rate_counters now = rates_of_sample(&sample, 1500000000);
    const struct rates r = rates_between(&before, &now);
    ck_assert_uint_eq(r.nano_cpus, 500000000);
    ck_assert_uint_eq(r.rx_bytes_per_second, 800);
    ck_assert_uint_eq(r.tx_bytes_per_second, 0);
}
END_TEST

START_TEST(a_host_is_busy_unless_it_idles_or_waits_for_a_disk)
{
    ck_assert_uint_eq(rates_read_busy_ns("cpu  1 2 4 1000 500 8 16 300 1 0\ncpu0 1 2\n", 100),
                      310000000);
    ck_assert_uint_eq(rates_read_busy_ns("", 100), 0);
    ck_assert_uint_eq(
        rates_read_used_memory("MemTotal:   1000 kB\nMemFree:  1 kB\nMemAvailable:  900 kB\n"),
        102400);
    ck_assert_uint_eq(rates_read_used_memory(""), 0);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/rates", a_rate_is_per_second_and_never_negative,
          a_host_is_busy_unless_it_idles_or_waits_for_a_disk)
