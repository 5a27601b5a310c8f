/* Which lines of ps are a container's. */
#include "agent/swarmd/api/containers/top.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

static char *top(const char *said, const char *pids)
{
    CLEANUP(freep) char *copy = xstrdup(said);
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *j = top_json(copy, pids, &e);
    return j != NULL ? json_dumps(j, JSON_COMPACT) : xstrdup(e.msg);
}

#define then_top(said, pids, wanted)                                                               \
    do {                                                                                           \
        CLEANUP(freep) char *got_ = top(said, pids);                                               \
        ck_assert_str_eq(got_, wanted);                                                            \
    } while (0)

START_TEST(only_the_containers_own_and_whole_commands)
{
    then_top("UID   PID CMD\nroot    1 init\nweb   12 sh -c  true\nweb  123 ls\n", "12\n7\n",
             "{\"Titles\":[\"UID\",\"PID\",\"CMD\"],\"Processes\":[[\"web\",\"12\",\"sh -c  "
             "true\"]]}");
    then_top("PID\n1\n", "", "{\"Titles\":[\"PID\"],\"Processes\":[]}");
}
END_TEST

START_TEST(threads_follow_their_process)
{
    then_top("PID LWP\n5 -\n- 5\n6 -\n- 6\n", "6",
             "{\"Titles\":[\"PID\",\"LWP\"],\"Processes\":[[\"6\",\"-\"],[\"-\",\"6\"]]}");
}
END_TEST

START_TEST(without_pids_nothing_can_be_picked)
{
    then_top("COMMAND\nls\n", "6", "Couldn't find PID field in ps output");
    then_top("", "6", "Couldn't find PID field in ps output");
}
END_TEST

UNIT_MAIN("agent/swarmd/api/top", only_the_containers_own_and_whole_commands,
          threads_follow_their_process, without_pids_nothing_can_be_picked)
