/* capabilities_test.c - what the kernel reports after a drop. Needs root. */
#include "common/linux/capabilities.h"

#include <fcntl.h>
#include <string.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(only_what_is_kept_remains)
{
    CLEANUP(buf_done) struct buf status = {0};
    struct err e = {0};
    ck_assert_int_eq(capabilities_bound(CAPABILITY(CAP_CHOWN) | CAPABILITY(CAP_SYSLOG), &e), 0);
    ck_assert_int_eq(capabilities_keep(CAPABILITY(CAP_KILL) | CAPABILITY(CAP_SYSLOG), &e), 0);
    ck_assert_int_eq(fs_read_file(AT_FDCWD, "/proc/self/status", 65536, &status, &e), 0);
    ck_assert_ptr_nonnull(strstr(buf_str(&status), "CapInh:\t0000000000000000\n"
                                                   "CapPrm:\t0000000400000020\n"
                                                   "CapEff:\t0000000400000020\n"
                                                   "CapBnd:\t0000000400000001\n"));
    ck_assert_int_lt(capabilities_keep(CAPABILITY(CAP_CHOWN), &e), 0);
    ck_assert_int_lt(capabilities_bound(0, &e), 0);
}
END_TEST

UNIT_MAIN("common/capabilities", only_what_is_kept_remains)
