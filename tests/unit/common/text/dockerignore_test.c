/* The patterns of .dockerignore. */
#include "common/text/dockerignore.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static struct dockerignore *given(const char *text)
{
    struct dockerignore *d = NULL;
    struct err e = {0};
    ck_assert_msg(dockerignore_parse(&d, text, strlen(text), &e) == 0, "%s: %s", text, e.msg);
    return d;
}

START_TEST(patterns_match_as_with_docker)
{
    static const struct {
        const char *text, *excluded, *kept;
    } cases[] = {
        {"a", "a/b/c", "ab"},
        {"/a/./b/", "a/b", "x/a/b"},
        {"*.md", "README.md", "notes/a.md"},
        {"*/temp*", "x/temporary/y", "temp"},
        {"temp?", "temp\u00e9", "temp"},
        {"**/*.go", "a.go", "a.gox"},
        {"**/node_modules", "a/b/node_modules/x", "a/my_node_modules"},
        {"a/**/z", "a/z", "a/bz"},
        {"a/**", "a/b/c", "a"},
        {"**.log", "a/b.log", "a/log"},
        {"[a-c]x", "bx", "dx"},
        {"[^a-c]x", "dx", "bx"},
        {"\\[id\\].js", "[id].js", "i.js"},
        {"a+(b)", "a+(b)", "aab"},
        {"#a\n #b", "#b", "#a"},
        {"*.md\n!README*.md\nREADME-secret.md", "README-secret.md", "README-1.md"},
        {"docs\n! docs/keep", "docs/other", "docs/keep/file"},
        {"*\n!src\n.\n../src", ".git", "src/a"},
        {"\xef\xbb\xbf"
         "a \r\n\r\nb\r\n",
         "a", "c"},
        {"a\rb\r", "b", "c"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(dockerignore_freep) struct dockerignore *d = given(cases[i].text);
        ck_assert_msg(dockerignore_excludes(d, cases[i].excluded), "%s", cases[i].text);
        ck_assert_msg(!dockerignore_excludes(d, cases[i].kept), "%s", cases[i].text);
        ck_assert(!dockerignore_excludes(d, "."));
    }
}
END_TEST

START_TEST(a_walk_enters_only_directories_with_an_exception)
{
    CLEANUP(dockerignore_freep) struct dockerignore *d = given("*\n!docs/a/keep\n!s*/x\n!*.md");
    ck_assert(dockerignore_may_include_below(d, "docs"));
    ck_assert(dockerignore_may_include_below(d, "docs/a"));
    ck_assert(dockerignore_may_include_below(d, "src"));
    ck_assert(!dockerignore_may_include_below(d, "doc"));
    ck_assert(!dockerignore_may_include_below(d, "docs/b"));
    ck_assert(!dockerignore_may_include_below(d, "node_modules"));
}
END_TEST

START_TEST(utf16_is_read_and_a_bad_pattern_names_its_line)
{
    CLEANUP(dockerignore_freep) struct dockerignore *d = NULL;
    struct err e = {0};
    ck_assert_int_eq(dockerignore_parse(&d, "a\n[b\n", 5, &e), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.msg, "line 2: "));
    ck_assert_int_eq(dockerignore_parse(&d, "!", 1, &e), ERR_INVALID);
    ck_assert_int_eq(dockerignore_parse(&d, "\xff\xfex\0\r\0\n\0", 8, &e), 0);
    ck_assert(dockerignore_excludes(d, "x"));
}
END_TEST

UNIT_MAIN("common/text/dockerignore", patterns_match_as_with_docker,
          a_walk_enters_only_directories_with_an_exception,
          utf16_is_read_and_a_bad_pattern_names_its_line)
