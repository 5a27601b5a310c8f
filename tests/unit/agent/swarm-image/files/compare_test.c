/* Tests of agent/swarm-image/files/compare.c, on three plain directories. What is the same in
 * `image` and `now` is one file with two names. */
#include "agent/swarm-image/files/compare.h"

#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

static int note(void *arg, const struct change *c, struct err *e)
{
    (void)e;
    buf_addf(arg, "%c%s ", "CAD"[c->kind], c -> path);
    return 0;
}

static void then_changes(const char *script, int expected_rv, const char *expected)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("mkdir image now upper");
    CLEANUP(buf_done) struct buf found = {0};
    struct err e;
    shell(script);
    const struct sides roots = {open("now", O_PATH), open("image", O_PATH), open("upper", O_PATH)};
    ck_assert_int_eq(compare(roots, note, &found, &e), expected_rv);
    if (expected != NULL)
        ck_assert_str_eq(buf_str(&found), expected);
}

START_TEST(a_directory_made_anew_has_lost_what_it_held)
{
    then_changes(
        "mkdir -p image/d/sub now/d upper/d; touch image/same image/d/sub/x image/d/y now/d/y"
        " upper/d/y now/d/z upper/d/z; ln image/same now",
        0, "C/d D/d/sub C/d/y A/d/z ");
}
END_TEST

START_TEST(a_renamed_directory_brings_files_that_were_never_written)
{
    then_changes(
        "mkdir image/d now/d upper/d; echo old >image/d/f; echo other >now/d/f; touch now/d/g", 0,
        "C/d C/d/f A/d/g ");
}
END_TEST

START_TEST(links_are_not_followed)
{
    then_changes(
        "mkdir image/a now/b upper/b; touch image/a/x now/b/x; ln -s a image/b; ln -s / now/a;"
        "ln -s / upper/a",
        0, "C/a C/b A/b/x ");
}
END_TEST

START_TEST(mount_points_of_the_runtime_are_no_change)
{
    then_changes("mkdir image/etc now/etc now/proc now/dev; touch now/etc/hosts; cp -a now/* upper",
                 0, "");
    then_changes("mkdir image/etc now/etc; chmod 700 now/etc; cp -a now/* upper", 0, "C/etc ");
}
END_TEST

START_TEST(depth_has_an_end)
{
    then_changes("mkdir -p now/$(seq -s/ 300)", ERR_LIMIT, NULL);
}
END_TEST

UNIT_MAIN("agent/swarm-image/files/compare", a_directory_made_anew_has_lost_what_it_held,
          a_renamed_directory_brings_files_that_were_never_written, links_are_not_followed,
          mount_points_of_the_runtime_are_no_change, depth_has_an_end)
