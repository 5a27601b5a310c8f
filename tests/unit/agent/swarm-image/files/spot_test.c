/* Tests of agent/swarm-image/files/spot.c. */
#include "agent/swarm-image/files/spot.h"

#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

#define TREE                                                                                       \
    "mkdir -p a/b; touch a/f; ln -s /a/b in; ln -s in/../nope lost; ln -s ../../../etc out; ln "   \
    "-s loop loop"

static void then_spot(const char *path, const char *name, mode_t type, const char *leads)
{
    CLEANUP(spot_done) struct spot s;
    struct err e;
    ck_assert_msg(spot_find(&s, AT_FDCWD, path, &e) == 0, "%s: %s", path, e.msg);
    CLEANUP(json_decrefp) json_t *j = spot_json(&s, AT_FDCWD);
    ck_assert_str_eq(json_string_value(json_object_get(j, "name")), name);
    ck_assert_str_eq(json_string_value(json_object_get(j, "linkTarget")), leads);
    ck_assert_uint_eq(s.st.st_mode & S_IFMT, type);
}

static void then_refused(const char *path, int code)
{
    CLEANUP(spot_done) struct spot s;
    struct err e;
    ck_assert_int_eq(spot_find(&s, AT_FDCWD, path, &e), code);
}

START_TEST(the_last_link_is_followed_only_before_a_slash)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(TREE);
    then_spot("in", "in", S_IFLNK, "/a/b");
    then_spot("/in/", "in", S_IFDIR, "");
    then_spot("/in/.", ".", S_IFDIR, "");
    then_spot("/../..", "/", S_IFDIR, "");
    then_spot("/lost", "lost", S_IFLNK, "/a/nope");
    then_spot("/loop", "loop", S_IFLNK, "/loop");
    then_refused("/a/f/", ERR_INVALID);
}
END_TEST

START_TEST(nothing_leads_above_the_root_or_into_the_kernel)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(TREE);
    then_spot("/out", "out", S_IFLNK, "/etc");
    then_refused("/out/passwd", ERR_NOT_FOUND);
    then_refused("../../etc/passwd", ERR_NOT_FOUND);
    ck_assert_int_eq(chdir("/"), 0);
    then_refused("/proc/version", ERR_INVALID);
}
END_TEST

UNIT_MAIN("agent/swarm-image/files/spot", the_last_link_is_followed_only_before_a_slash,
          nothing_leads_above_the_root_or_into_the_kernel)
