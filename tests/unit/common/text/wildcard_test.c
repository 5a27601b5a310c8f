/* wildcard_test.c - tests common/text/wildcard.c. */
#include "common/mem.h"
#include "common/text/wildcard.h"
#include "tests/lib/unit.h"

START_TEST(only_a_star_is_special_and_the_whole_text_must_match)
{
    static const struct {
        const char *pattern, *text;
        bool matches;
    } cases[] = {
        {"", "", true},           {"", "a", false},      {"**", "", true},
        {"a", "ab", false},       {"b", "ab", false},    {"a", "A", false},
        {"a*", "a", true},        {"a*", "a/b:c", true}, {"*ab", "aab", true},
        {"a*b*c", "abxbc", true}, {"a*b", "abc", false}, {"a*a", "a", false},
        {"a?", "ab", false},      {"[ab]", "a", false},  {"[::1]*", "[::1]:5000", true},
        {"a\\*", "a*", false},    {"ab", "a*", false},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const char *p = cases[i].pattern, *t = cases[i].text;
        ck_assert_msg(wildcard_matches(p, strlen(p), t, strlen(t)) == cases[i].matches,
                      "\"%s\" \"%s\"", p, t);
    }
}
END_TEST

START_TEST(bytes_past_the_lengths_do_not_count)
{
    ck_assert(wildcard_matches("*.io/x", 4, "a.io/y", 4));
    ck_assert(!wildcard_matches("a*", 1, "ab", 2));
    ck_assert(!wildcard_matches("*b", 2, "ab", 1));
}
END_TEST

UNIT_MAIN("common/text/wildcard", only_a_star_is_special_and_the_whole_text_must_match,
          bytes_past_the_lengths_do_not_count)
