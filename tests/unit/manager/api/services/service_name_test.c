/* service_name_test.c - the names of services whose makers gave none. */
#include "manager/api/services/service_name.h"

#include <stdlib.h>
#include <string.h>

#include "manager/api/spec/spec.h"
#include "tests/lib/unit.h"

static struct id id_of(unsigned n)
{
    return (struct id){.b = {(uint8_t)n, (uint8_t)(n >> 8), 7}};
}

static bool never(void *arg, const char *name)
{
    (void)arg;
    (void)name;
    return false;
}

/* The first `*arg` names are taken. */
static bool first_ones(void *arg, const char *name)
{
    unsigned *left = arg;
    (void)name;
    return *left > 0 && (*left)-- > 0;
}

START_TEST(the_same_request_gives_the_same_name)
{
    char *a = service_name_for(id_of(1), never, NULL);
    char *b = service_name_for(id_of(1), never, NULL);
    char *c = service_name_for(id_of(2), never, NULL);
    ck_assert_str_eq(a, b);
    ck_assert_str_ne(a, c);
    free(a);
    free(b);
    free(c);
}
END_TEST

START_TEST(every_name_is_one_that_a_service_may_have)
{
    for (unsigned i = 0; i < 5000; i++) {
        char *name = service_name_for(id_of(i), never, NULL);
        ck_assert_int_eq(spec_check_name(name, NULL), 0);
        ck_assert_ptr_nonnull(strchr(name, '_'));
        free(name);
    }
}
END_TEST

START_TEST(a_name_that_is_taken_is_passed_over_even_when_many_are)
{
    unsigned none = 0, one = 1, many = 100;
    char *a = service_name_for(id_of(1), first_ones, &none);
    char *b = service_name_for(id_of(1), first_ones, &one);
    char *c = service_name_for(id_of(1), first_ones, &many);
    ck_assert_str_ne(a, b);
    ck_assert_uint_eq(many, 0);
    ck_assert_str_eq(c + strcspn(c, "0123456789"), "100");
    free(a);
    free(b);
    free(c);
}
END_TEST

UNIT_MAIN("manager/api/service_name", the_same_request_gives_the_same_name,
          every_name_is_one_that_a_service_may_have,
          a_name_that_is_taken_is_passed_over_even_when_many_are)
