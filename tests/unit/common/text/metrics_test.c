/* metrics_test.c - Prometheus's text format, to the letter. */
#include "common/text/metrics.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(a_label_cannot_break_out_of_its_quotes)
{
    static const struct metric m = {"x_total", METRIC_COUNTER, "Words."};
    CLEANUP(buf_done) struct buf out = {0};
    metric_begin(&out, &m);
    metric_add(&out, &m, LABELS("a", "\"} 1\n\\", "b", ""), UINT64_MAX);
    metric_add_ns(&out, &m, NULL, 3000000007);
    ck_assert_str_eq(buf_str(&out), "# HELP x_total Words.\n# TYPE x_total counter\n"
                                    "x_total{a=\"\\\"} 1\\n\\\\\",b=\"\"} 18446744073709551615\n"
                                    "x_total 3.000000007\n");
}
END_TEST

START_TEST(a_bucket_holds_all_up_to_its_bound)
{
    static const struct metric m = {"t", METRIC_HISTOGRAM, ""};
    CLEANUP(buf_done) struct buf out = {0};
    struct histogram h = {0};
    histogram_note(&h, 1000000);
    histogram_note(&h, 1000001);
    histogram_note(&h, 61000000000);
    metric_add_histogram(&out, &m, NULL, &h);
    ck_assert_ptr_nonnull(strstr(buf_str(&out), "t_bucket{le=\"0.00025\"} 0\n"
                                                "t_bucket{le=\"0.001\"} 1\n"
                                                "t_bucket{le=\"0.0025\"} 2\n"));
    ck_assert_ptr_nonnull(strstr(buf_str(&out), "t_bucket{le=\"60\"} 2\nt_bucket{le=\"+Inf\"} 3\n"
                                                "t_sum 61.002000001\nt_count 3\n"));
}
END_TEST

UNIT_MAIN("common/metrics", a_label_cannot_break_out_of_its_quotes,
          a_bucket_holds_all_up_to_its_bound)
