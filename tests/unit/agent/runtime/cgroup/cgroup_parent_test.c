/* cgroup_parent_test.c - the paths of cgroup_parent.h. */
#include "agent/runtime/cgroup/cgroup_parent.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(a_parent_is_a_path_or_a_slice)
{
    static const char *const cases[][2] = {
        {NULL, "/base/id"},
        {"/batch//low/", "/batch/low/id"},
        {"/", "/id"},
        {"batch", "/base/batch/id"},
        {"../up", "/base/up/id"},
        {"app.slice", "/app.slice/swarm/id"},
        {"a-b-c.slice", "/a.slice/a-b.slice/a-b-c.slice/swarm/id"},
        {"-.slice", "/swarm/id"},
        {"/a-b.slice", "/a-b.slice/id"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(freep) char *path = cgroup_parent_path("/base", cases[i][0], "id");
        ck_assert_str_eq(path, cases[i][1]);
    }
}
END_TEST

UNIT_MAIN("agent/runtime/cgroup/cgroup_parent", a_parent_is_a_path_or_a_slice)
