/* startup_trim_test.c - tests common/linux/startup_trim.c. */
#include <malloc.h>

#include "common/linux/startup_trim.h"
#include "tests/lib/unit.h"

static int trims;

/* Replaces glibc's, whose effect does not show under a sanitizer's allocator. */
int malloc_trim(size_t pad)
{
    (void)pad;
    trims++;
    return 0;
}

START_TEST(the_heap_is_trimmed_once_for_each_start)
{
    struct loop *loop = loop_manual_new(1, 0);
    struct startup_trim trim;
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS - 1);
    ck_assert_int_eq(trims, 0);
    loop_manual_advance(loop, 1);
    ck_assert_int_eq(trims, 1);
    ck_assert(!loop_manual_step(loop));

    startup_trim_restart(&trim);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS);
    ck_assert_int_eq(trims, 2);
    startup_trim_done(&trim);
    loop_free(loop);
}
END_TEST

UNIT_MAIN("common/linux/startup_trim", the_heap_is_trimmed_once_for_each_start)
