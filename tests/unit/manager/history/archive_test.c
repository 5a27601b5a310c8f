/* archive_test.c - frames on disk: what is kept, what a query gives, and what managers exchange. */
#include <math.h>

#include "common/json.h"
#include "manager/history/archive.h"
#include "manager/history/frame.h"
#include "tests/lib/flip.h"
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

#define STEP   60
#define COARSE ((int64_t)STEP * ARCHIVE_COARSE_STEPS)
#define DAY    INT64_C(86400)
#define T0     (20000 * DAY)

static void add_row(struct series_rows *rows, struct series_prefix series, float value)
{
    struct series_row row = {0};
    memcpy(row.key, series.key, sizeof(row.key));
    for (size_t i = 0; i < SERIES_VALUES; i++)
        row.values[i] = i == SERIES_DISK_USED ? NAN : value;
    series_add(rows, &row);
}

/* In the stack shop, web has `value` and db has 1000. Each of `others` in the stack bank has 1. */
static void encode(int64_t time_s, float value, unsigned others, struct buf *out)
{
    CLEANUP(series_done) struct series_rows rows = {0};
    add_row(&rows, series_of_service("shop", "web"), value);
    add_row(&rows, series_of_service("shop", "db"), 1000);
    for (unsigned i = 0; i < others; i++) {
        CLEANUP(freep) char *name = xasprintf("%u", i);
        add_row(&rows, series_of_service("bank", name), 1);
    }
    frame_encode(STEP, time_s, &rows, out);
}

static int put(struct archive *a, int64_t time_s, float value, unsigned others)
{
    CLEANUP(buf_done) struct buf frame = {0};
    struct err e;
    encode(time_s, value, others, &frame);
    return archive_put(a, frame.data, frame.len, time_s, &e);
}

/* One member of the answer for the times from `since_s` to `now_s`. */
static void then_values(struct archive *a, struct series_prefix series, int64_t since_s,
                        int64_t until_s, int64_t now_s, const char *member, const char *expected)
{
    const struct archive_query q = {series, since_s, until_s};
    CLEANUP(buf_done) struct buf text = {0};
    struct err e;
    ck_assert_int_eq(archive_query(a, &q, now_s, &text, &e), 0);
    CLEANUP(json_decrefp) json_t *j = json_parse(buf_str(&text), text.len, NULL);
    CLEANUP(json_decrefp) json_t *wanted = json_parse(expected, strlen(expected), NULL);
    ck_assert_msg(json_equal(json_get(j, member), wanted), "%s is not %s: %.600s", member, expected,
                  buf_str(&text));
}

static void then_web(struct archive *a, int64_t since_s, int64_t now_s, const char *expected)
{
    then_values(a, series_of_service("shop", "web"), since_s, now_s, now_s, "NanoCPUs", expected);
}

/* Returns the number of frames that `to` has got in one call. */
static int pull(struct archive *to, struct archive *from, int64_t now_s)
{
    CLEANUP(buf_done) struct buf request = {0};
    CLEANUP(buf_done) struct buf reply = {0};
    struct err e;
    archive_write_pull(to, now_s, &request);
    ck_assert_int_eq(archive_answer_pull(from, request.data, request.len, &reply, &e), 0);
    int stored = archive_put(to, reply.data, reply.len, now_s, &e);
    ck_assert_msg((stored > 0) == (reply.len > 0), "frames were sent that it does not want");
    return stored;
}

START_TEST(a_query_finds_its_series_after_a_restart_and_shows_gaps_as_null)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(":");
    struct archive *a = archive_open("a", STEP);
    const int64_t now = T0 + 120;
    ck_assert_int_eq(put(a, T0, 5, 700), 1);
    ck_assert_int_eq(put(a, now, 0, 3), 1);
    ck_assert_int_eq(put(a, now, 9, 3), 0);
    archive_free(a);
    a = archive_open("a", STEP);
    then_web(a, T0, now, "[5,null,0]");
    then_values(a, series_of_service("shop", NULL), T0, now, now, "Restarts", "[1005,null,1000]");
    then_values(a, series_of_service("bank", NULL), T0, now, now, "Restarts", "[700,null,3]");
    then_values(a, series_of_service("bank", "699"), T0, now, now, "Restarts", "[1,null,null]");
    then_values(a, series_of_service("bank", "web"), T0, T0, now, "Restarts", "[null]");
    then_values(a, series_of_service("shop", NULL), T0, T0, now, "DiskUsedBytes", "[null]");
    archive_free(a);
}
END_TEST

START_TEST(older_times_have_the_mean_load_the_peak_memory_the_fewest_tasks_and_all_restarts)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(":");
    const struct series_prefix web = series_of_service("shop", "web");
    const int64_t end = T0 + COARSE, later = T0 + 29 * DAY;
    struct archive *a = archive_open("a", STEP);
    struct err e;
    put(a, T0 + STEP, 2, 0);
    ck_assert_int_eq(archive_condense(a, end, &e), 0); /* too early: the next frame belongs to it */
    put(a, end, 6, 0);
    put(a, end + STEP, 100, 0);
    ck_assert_int_eq(archive_condense(a, end + STEP, &e), 0);
    then_values(a, web, T0, end, later, "StepSeconds", "1800");
    then_values(a, web, T0, end, later, "NanoCPUs", "[null,4]");
    then_values(a, web, T0, end, later, "MemoryBytes", "[null,6]");
    then_values(a, web, T0, end, later, "RunningTasks", "[null,2]");
    then_values(a, web, T0, end, later, "Restarts", "[null,8]");

    const struct archive_query week = {web, end - 7 * DAY, end + STEP};
    CLEANUP(buf_done) struct buf text = {0};
    ck_assert_int_eq(archive_query(a, &week, end + STEP, &text, &e), 0);
    ck_assert_msg(strstr(buf_str(&text), "null,4,100],\"MemoryBytes\"") != NULL,
                  "the half hour that has begun is missing");
    archive_free(a);
}
END_TEST

START_TEST(a_full_tier_gives_up_one_frame_for_each_new_one_also_if_the_clock_jumps)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("mkdir a");
    const int64_t now = T0 + (int64_t)(ARCHIVE_FRAMES - 1) * STEP;
    for (int64_t time_s = T0; time_s <= now; time_s += STEP) { /* without a sync for each */
        CLEANUP(buf_done) struct buf frame = {0};
        CLEANUP(freep) char *path = xasprintf("a/%d-%lld", STEP, (long long)time_s);
        encode(time_s, 1, 0, &frame);
        flip_put(path, frame.data, frame.len);
    }
    struct archive *a = archive_open("a", STEP);
    ck_assert_int_eq(put(a, now + 3650 * DAY, 2, 0), 1);
    ck_assert_int_eq(put(a, now + STEP, 3, 0), 1);
    shell("test $(ls a | wc -l) = 1500 && test $(ls a | tail -1) = 60-1728090000");
    then_values(a, series_of_service("shop", "web"), T0, T0 + STEP, now, "NanoCPUs", "[null,1]");
    then_web(a, now, now + STEP, "[1,3]");
    archive_free(a);
}
END_TEST

START_TEST(a_manager_fetches_what_it_lacks_in_bounded_replies)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(":");
    struct archive *a = archive_open("a", STEP), *b = archive_open("b", STEP);
    const int64_t now = T0 + 180;
    put(a, T0, 1, FRAME_ROWS_MAX - 2);
    put(b, T0 + 60, 2, 0);
    put(a, T0 + 120, 3, FRAME_ROWS_MAX - 2);
    put(a, now, 4, FRAME_ROWS_MAX - 2);
    ck_assert_int_eq(pull(b, a, now), 2);
    ck_assert_int_eq(pull(b, a, now), 1);
    ck_assert_int_eq(pull(b, a, now), 0);
    ck_assert_int_eq(pull(a, b, now), 1);
    then_web(a, T0, now, "[1,2,3,4]");
    then_web(b, T0, now, "[1,2,3,4]");
    archive_free(a);
    archive_free(b);
}
END_TEST

START_TEST(a_damaged_frame_is_a_gap_until_it_is_fetched_again)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(":");
    CLEANUP(buf_done) struct buf frame = {0};
    struct archive *whole = archive_open("whole", STEP), *a = archive_open("a", STEP);
    struct err e;
    put(whole, T0, 7, 0);
    encode(T0, 7, 0, &frame);
    for (size_t at = 0; at < frame.len; at += 13) {
        ck_assert_int_eq(pull(a, whole, T0), 1);
        then_web(a, T0, T0, "[7]");
        bool is_cut = at % 2 == 0;
        frame.data[at] ^= 4;
        flip_put("a/60-1728000000", frame.data, is_cut ? at : frame.len);
        ck_assert_int_eq(archive_put(whole, frame.data, frame.len, T0, &e), ERR_CORRUPT);
        frame.data[at] ^= 4;
        then_web(a, T0, T0, "[null]");
    }
    archive_free(a);
    archive_free(whole);
}
END_TEST

START_TEST(a_frame_that_cannot_be_written_is_an_error_and_is_still_wanted)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("touch a");
    struct archive *a = archive_open("a", STEP), *b = archive_open("b", STEP);
    ck_assert_int_lt(put(a, T0, 7, 0), 0);
    shell("rm a");
    put(b, T0, 7, 0);
    ck_assert_int_eq(pull(a, b, T0), 1);
    archive_free(a);
    archive_free(b);
}
END_TEST

START_TEST(an_export_is_bounded_and_prefers_the_coarse_frames)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(":");
    CLEANUP(buf_done) struct buf frames = {0};
    struct archive *a = archive_open("a", STEP), *b = archive_open("b", STEP);
    const int64_t now = T0 + STEP;
    struct err e;
    put(a, T0, 1, 0);
    put(a, now, 2, 0);
    ck_assert_int_eq(archive_condense(a, now, &e), 0);
    ck_assert_int_eq(archive_export(a, now, 400, &frames, &e), 0);
    ck_assert_int_eq(archive_import(b, frames.data, frames.len, now, &e), 2);
    then_web(b, T0, now, "[null,2]");
    then_values(b, series_of_service("shop", "web"), T0, T0, T0 + 2 * DAY, "NanoCPUs", "[1]");
    archive_free(a);
    archive_free(b);
}
END_TEST

START_TEST(the_others_get_the_frames_that_the_leader_cannot_write)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("touch a");
    struct archive *a = archive_open("a", STEP), *b = archive_open("b", STEP);
    ck_assert_int_lt(put(a, T0, 7, 0), 0);
    ck_assert_int_lt(put(a, T0 + STEP, 8, 0), 0);
    ck_assert_int_eq(pull(b, a, T0 + STEP), 2);
    ck_assert_int_eq(pull(b, a, T0 + STEP), 0);
    then_web(b, T0, T0 + STEP, "[7,8]");
    archive_free(a);
    archive_free(b);
}
END_TEST

UNIT_MAIN("manager/history/archive",
          a_query_finds_its_series_after_a_restart_and_shows_gaps_as_null,
          older_times_have_the_mean_load_the_peak_memory_the_fewest_tasks_and_all_restarts,
          a_full_tier_gives_up_one_frame_for_each_new_one_also_if_the_clock_jumps,
          a_manager_fetches_what_it_lacks_in_bounded_replies,
          a_damaged_frame_is_a_gap_until_it_is_fetched_again,
          a_frame_that_cannot_be_written_is_an_error_and_is_still_wanted,
          an_export_is_bounded_and_prefers_the_coarse_frames,
          the_others_get_the_frames_that_the_leader_cannot_write)
