/* opt_test.c - docker's option grammar. */
#include "cli/flags/opt.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static const struct flag flags[] = {
    {"detach", 'd', FLAG_SWITCH, NULL, "Detach", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Quiet", NULL},
    {"name", 'n', FLAG_TEXT, "string", "Name", "nobody"},
    {"env", 'e', FLAG_LIST, "list", "Environment", NULL},
    {0},
};
static const struct flag *const tables[] = {flags, NULL};

static int parse(struct opts *o, bool stop, struct err *e, char **argv)
{
    int n = 0;
    while (argv[n] != NULL)
        n++;
    return opts_parse(o, tables, stop, n, argv, e);
}
#define ARGV(...) ((char *[]){__VA_ARGS__, NULL})

START_TEST(every_way_to_give_a_value_works)
{
    static char *ways[][3] = {{"--name", "x"}, {"--name=x"}, {"-n", "x"},
                              {"-nx"},         {"-n=x"},     {"-dqnx"}};
    for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
        struct opts o;
        ck_assert_int_eq(parse(&o, false, NULL, ways[i]), 0);
        ck_assert_str_eq(opts_text(&o, "name"), "x");
        ck_assert_int_eq(o.n_args, 0);
        opts_done(&o);
    }
}
END_TEST

START_TEST(a_switch_may_be_turned_off_again)
{
    struct opts o;
    ck_assert_int_eq(parse(&o, false, NULL, ARGV("-d", "--detach=false", "-q")), 0);
    ck_assert(!opts_switch(&o, "detach"));
    ck_assert(opts_is_set(&o, "detach"));
    ck_assert(opts_switch(&o, "quiet"));
    ck_assert_str_eq(opts_text(&o, "name"), "nobody");
    opts_done(&o);
}
END_TEST

START_TEST(a_list_keeps_every_value_in_order)
{
    struct opts o;
    size_t it = 0;
    ck_assert_int_eq(parse(&o, false, NULL, ARGV("-e", "A=1", "--env=B=2", "-eC")), 0);
    ck_assert_str_eq(opts_next(&o, "env", &it), "A=1");
    ck_assert_str_eq(opts_next(&o, "env", &it), "B=2");
    ck_assert_str_eq(opts_next(&o, "env", &it), "C");
    ck_assert_ptr_null(opts_next(&o, "env", &it));
    opts_done(&o);
}
END_TEST

START_TEST(flags_stop_at_a_double_dash_and_at_the_image)
{
    struct opts o;
    ck_assert_int_eq(parse(&o, false, NULL, ARGV("a", "-d", "--", "-q", "-")), 0);
    ck_assert_int_eq(o.n_args, 3);
    ck_assert_str_eq(o.args[1], "-q");
    ck_assert(opts_switch(&o, "detach"));
    opts_done(&o);
    ck_assert_int_eq(parse(&o, true, NULL, ARGV("-d", "image", "sh", "-q")), 0);
    ck_assert_int_eq(o.n_args, 3);
    ck_assert(!opts_switch(&o, "quiet"));
    opts_done(&o);
}
END_TEST

START_TEST(mistakes_are_named)
{
    struct opts o;
    struct err e = {0};
    ck_assert_int_eq(parse(&o, false, &e, ARGV("--nam")), ERR_INVALID);
    ck_assert_str_eq(e.msg, "unknown flag: --nam (did you mean --name?)");
    ck_assert_int_eq(parse(&o, false, &e, ARGV("-dx")), ERR_INVALID);
    ck_assert_str_eq(e.msg, "unknown shorthand flag: 'x' in -dx");
    ck_assert_int_eq(parse(&o, false, &e, ARGV("--name")), ERR_INVALID);
    ck_assert_str_eq(e.msg, "flag needs an argument: --name");
    ck_assert_int_eq(parse(&o, false, &e, ARGV("--detach=perhaps")), ERR_INVALID);
    ck_assert_str_eq(e.msg, "--detach: \"perhaps\" is neither true nor false");
}
END_TEST

UNIT_MAIN("cli/opt", every_way_to_give_a_value_works, a_switch_may_be_turned_off_again,
          a_list_keeps_every_value_in_order, flags_stop_at_a_double_dash_and_at_the_image,
          mistakes_are_named)
