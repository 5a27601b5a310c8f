/* yaml_test.c - YAML that is wrong, or that means harm. */
#include "cli/compose/yaml.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static void then_refused(const char *text, const char *words)
{
    struct err e = {0};
    struct yaml *root;
    ck_assert_int_eq(yaml_parse("f", text, strlen(text), &root, &e), ERR_INVALID);
    ck_assert_msg(strstr(e.msg, words) != NULL, "%s", e.msg);
}

START_TEST(mistakes_are_named_with_their_place)
{
    then_refused("a: 1\nb: c: d\n", "f:2:");
    then_refused("a: 1\nb: 2\na: 3\n", "f:3:1: this key is there twice: a");
    then_refused("a:\n  b: *nope\n", "f:2:7: no anchor");
    then_refused("a: &a [*a]\n", "no anchor");
    then_refused("a:\n  <<: 1\n", "f:2:3: << takes a mapping");
    then_refused("a: !reset []\n", "not supported, write the value without it: !reset");
    then_refused("a: 1\n---\nb: 2\n", "a second document");
    then_refused("a:\n  b: |\n  c: d\n", "f:2:1: a | or > without a text");
    then_refused("a:\n  - >\n\n  - c\n", "without a text");
    then_refused("? a@a:\t: -=\n |:\t\n", "f:1:7: a tab behind a colon");
    then_refused("a:\n  - b: |\n    c: d\n", "without a text");
    then_refused("a: b\xc2\x85", "ends a line to some readers");
    then_refused("a: \"b\\\n\n  c\"\n", "escapes before a line's end");
    then_refused("a: \"b\\\\\\\n  c\"\n", "escapes before a line's end");
    then_refused("[a]: 1\n", "a key must be a text");
    then_refused("a: 1\nb: \xff\n", "f:2:4: a NUL, or a byte that is no UTF-8");
    then_refused("a: \"x\\0y\"\n", "NUL");
}
END_TEST

START_TEST(aliases_cannot_blow_a_file_up)
{
    static const char *const ways[] = {"a%d: &a%d [*a%d, *a%d]\n",
                                       "a%d: &a%d {<<: [*a%d, *a%d]}\n"};
    for (size_t w = 0; w < ARRAY_SIZE(ways); w++) {
        CLEANUP(buf_done) struct buf text = {0};
        buf_adds(&text, "a0: &a0 {lol: lol}\n");
        for (int i = 1; i < 30; i++)
            buf_addf(&text, ways[w], i, i, i - 1, i - 1);
        then_refused(buf_str(&text), "larger than 16 MiB");
    }
}
END_TEST

START_TEST(depth_is_bounded_also_through_aliases)
{
    CLEANUP(buf_done) struct buf brackets = {0}, dashes = {0}, chain = {0};
    for (int i = 0; i < 500000; i++) {
        buf_adds(&brackets, "[");
        buf_adds(&dashes, "- ");
    }
    buf_adds(&chain, "a0: &a0 []\n");
    for (int i = 1; i < 100; i++)
        buf_addf(&chain, "a%d: &a%d [*a%d]\n", i, i, i - 1);
    then_refused(buf_str(&brackets), "deeper than 64");
    then_refused(buf_str(&dashes), "deeper than 64");
    then_refused(buf_str(&chain), "deeper than 64");
}
END_TEST

START_TEST(what_would_keep_libfyaml_busy_for_minutes_is_refused)
{
    CLEANUP(buf_done) struct buf tags = {0}, lines = {0};
    buf_adds(&lines, "a: |");
    for (int i = 0; i < 1000; i++) {
        buf_addf(&tags, "%%TAG !a%d! b\n", i);
        buf_adds(&lines, "\n ");
    }
    then_refused(buf_str(&tags), "lines begin with %");
    then_refused(buf_str(&lines), "empty lines in a row");
}
END_TEST

START_TEST(every_string_that_is_written_is_read_back)
{
    static const char *const strings[] = {"",
                                          "a b",
                                          "no",
                                          "1.10",
                                          "a: b",
                                          "a:",
                                          "#",
                                          "~",
                                          "*a",
                                          "<<",
                                          " \t\n\"\\\x1b\x7f",
                                          "ü\xe2\x80\xa8\xf0\x9f\x90\x9d"};
    for (size_t i = 0; i < ARRAY_SIZE(strings); i++) {
        CLEANUP(json_decrefp) json_t *object = json_pack("{s[s]}", strings[i], strings[i]);
        CLEANUP(buf_done) struct buf text = {0};
        CLEANUP(yaml_freep) struct yaml *root = NULL;
        yaml_write(&text, object);
        ck_assert_int_eq(yaml_parse("f", buf_str(&text), text.len, &root, NULL), 0);
        ck_assert_str_eq(root->keys[0]->text, strings[i]);
        ck_assert_str_eq(root->items[0]->items[0]->text, strings[i]);
        ck_assert(!root->items[0]->items[0]->plain);
    }
}
END_TEST

UNIT_MAIN("cli/compose/yaml", mistakes_are_named_with_their_place, aliases_cannot_blow_a_file_up,
          depth_is_bounded_also_through_aliases,
          what_would_keep_libfyaml_busy_for_minutes_is_refused,
          every_string_that_is_written_is_read_back)
