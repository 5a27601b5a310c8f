/* The counters of disks, as both kinds of cgroups write them. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/runtime/cgroup/cgroup_driver.h"
#include "tests/lib/unit.h"

static struct cgroup_stats counted(const char *text)
{
    char name[] = "/tmp/cgroup-io-XXXXXX";
    struct cgroup_stats stats = {0};
    int fd = mkstemp(name);
    ck_assert_int_gt(dprintf(fd, "%s", text), 0);
    close(fd);
    cgroup_io_stats("/tmp", "", name + 5, &stats);
    unlink(name);
    return stats;
}

START_TEST(bytes_of_all_disks_are_added_up)
{
    struct cgroup_stats v1 = counted("8:0 Read 10\n8:0 Write 5\n8:0 Sync 15\n8:0 Total 15\n"
                                     "8:16 Read 5000000000\n8:16 Write 1\nTotal 5000000016\n");
    ck_assert_uint_eq(v1.io_read_bytes, 5000000010);
    ck_assert_uint_eq(v1.io_written_bytes, 6);
    struct cgroup_stats v2 = counted("8:0 rbytes=7 wbytes=2 rios=1 wios=1 dbytes=9 dios=1\n"
                                     "8:16 rbytes=1 wbytes=3 rios=1 wios=1 dbytes=0 dios=0\n");
    ck_assert_uint_eq(v2.io_read_bytes, 8);
    ck_assert_uint_eq(v2.io_written_bytes, 5);
}
END_TEST

UNIT_MAIN("agent/runtime/cgroup/cgroup_io", bytes_of_all_disks_are_added_up)
