/* Tests of agent/swarmd/api/containers/container_size.c, on a plain directory. */

#include "agent/swarmd/api/containers/containers.h"
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

static void then_size(const char *script, json_int_t expected)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(script);
    json_t *container = json_pack("{s:s s:i}", "SizeRw", dir, "SizeRootFs", 0);
    api_sizes_fill(container);
    ck_assert_int_eq(json_integer_value(json_object_get(container, "SizeRw")), expected);
    json_decref(container);
}

START_TEST(a_file_counts_once_and_a_link_as_its_text)
{
    then_size("mkdir d; truncate -s 1000 d/f; ln d/f twin; ln -s /usr link", 1004);
}
END_TEST

/* No path names this file; a walk by paths would also follow a link put in a directory's place. */
START_TEST(the_walk_is_by_descriptors)
{
    then_size("n=$(printf %0200d 0); mkdir d; truncate -s 1000 d/f;"
              "for i in $(seq 25); do mkdir up; mv d up/$n; mv up d; done",
              1000);
}
END_TEST

START_TEST(depth_has_an_end)
{
    then_size("d=$(seq -s/ 300); mkdir -p $d; truncate -s 1000 $d/f; truncate -s 7 1/f", 7);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/container_size", a_file_counts_once_and_a_link_as_its_text,
          the_walk_is_by_descriptors, depth_has_an_end)
