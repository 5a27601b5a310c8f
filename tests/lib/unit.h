/* unit.h - how a file of unit tests ends.
 *
 *     START_TEST(a_tombstone_is_reused) { ... } END_TEST
 *
 *     UNIT_MAIN("common/map", a_tombstone_is_reused, ...)
 *
 * The files of a folder share one program, whose main() is in unit.c. Each test runs in a child
 * process of its own (check's fork mode; CK_FORK=no to debug). */
#ifndef TESTS_LIB_UNIT_H
#define TESTS_LIB_UNIT_H

#include <check.h>
#include <stdlib.h>

/* Adds the tests of the source file `path` to those that the program can run. */
void unit_add(const char *path, const char *name, const TTest *const *tests, size_t n);

#define UNIT_MAIN(name, ...)                                                                       \
    __attribute__((constructor)) static void unit_add_this_file(void)                              \
    {                                                                                              \
        const TTest *const tests_[] = {__VA_ARGS__};                                               \
        unit_add(__BASE_FILE__, name, tests_, sizeof(tests_) / sizeof(tests_[0]));                 \
    }

#endif
