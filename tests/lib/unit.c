/* unit.c - main() of every program of unit tests.
 *
 *     manager_scheduler_tests            runs all its files
 *     manager_scheduler_tests filter     runs those whose path contains "filter" */
#include "tests/lib/unit.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

enum { FILES_MAX = 256, TESTS_MAX = 4096 };

/* It ends a test that hangs. Sanitizers make a simulation several times as slow. */
#ifdef __SANITIZE_ADDRESS__
#define TEST_TIMEOUT_S 240
#else
#define TEST_TIMEOUT_S 60
#endif

static struct test_file {
    const char *path, *name;
    const TTest **tests; /* a run of all_tests */
    size_t n;
} files[FILES_MAX];
static const TTest *all_tests[TESTS_MAX];
static size_t n_files, n_tests;

void unit_add(const char *path, const char *name, const TTest *const *tests, size_t n)
{
    assert(n_files < FILES_MAX && n_tests + n <= TESTS_MAX);
    files[n_files++] = (struct test_file){path, name, &all_tests[n_tests], n};
    for (size_t i = 0; i < n; i++)
        all_tests[n_tests++] = tests[i];
}

/* Returns how many tests of `f` failed. */
static int run_file(const struct test_file *f)
{
    Suite *suite = suite_create(f->name);
    TCase *tests = tcase_create(f->name);
    tcase_set_timeout(tests, TEST_TIMEOUT_S);
    for (size_t i = 0; i < f->n; i++)
        tcase_add_test(tests, f->tests[i]);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed;
}

int main(int argc, char **argv)
{
    const char *wanted = argc > 1 ? argv[1] : "";
    int ran = 0;
    int failed = 0;
    for (size_t i = 0; i < n_files; i++) {
        if (strstr(files[i].path, wanted) != NULL) {
            failed += run_file(&files[i]);
            ran++;
        }
    }
    if (ran == 0)
        (void)fprintf(stderr, "%s has no test file whose path contains \"%s\"\n", argv[0], wanted);
    return ran > 0 && failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
