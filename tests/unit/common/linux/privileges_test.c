/* privileges_test.c - what the kernel reports after a drop. Needs root. */
#include "common/linux/privileges.h"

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
    const struct privileges p = {.kept = CAPABILITY(CAP_KILL) | CAPABILITY(CAP_SYSLOG),
                                 .passed_on = CAPABILITY(CAP_CHOWN) | CAPABILITY(CAP_SYSLOG)};
    ck_assert_int_eq(privileges_drop(&p, &e), 0);
    ck_assert_int_eq(fs_read_file(AT_FDCWD, "/proc/self/status", 65536, &status, &e), 0);
    ck_assert_ptr_nonnull(strstr(buf_str(&status), "CapInh:\t0000000000000000\n"
                                                   "CapPrm:\t0000000400000020\n"
                                                   "CapEff:\t0000000400000020\n"
                                                   "CapBnd:\t0000000400000001\n"));
    const struct privileges more = {.kept = CAPABILITY(CAP_CHOWN), .passed_on = UINT64_MAX};
    ck_assert_int_lt(privileges_drop(&more, &e), 0);
    ck_assert_str_eq(e.msg, "drop capabilities: Operation not permitted");
    ck_assert_int_lt(privileges_drop(&(struct privileges){0}, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.msg, "from the bounding set"));
}
END_TEST

UNIT_MAIN("common/privileges", only_what_is_kept_remains)
