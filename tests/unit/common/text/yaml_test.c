/* yaml_test.c - YAML that is wrong, or that means harm. */
#include "common/text/yaml.h"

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
    then_refused("a: 1\nb: 2\na: 3\n", "f:3:1: duplicate key: a");
    then_refused("a:\n  b: *nope\n", "f:2:6: the alias does not refer");
    then_refused("a: &a [*a]\n", "the alias does not refer");
    then_refused("a:\n  <<: 1\n", "f:2:3: << takes a mapping");
    then_refused("a: !reset []\n", "not supported, write the value without it: !reset");
    then_refused("a: 1\n---\nb: 2\n", "the file has a second YAML document");
    then_refused("? a@a:\t: -=\n |:\t\n", "invalid YAML");
    then_refused("a: 'b\nc: d\n", "f:3:1: invalid YAML: found unexpected end of stream (while "
                                  "scanning a quoted scalar at 1:4)");
    then_refused("a: 1\nü: \x1b\n", "f:2:4: invalid YAML: control characters");
    then_refused("a: \"\\ud800\"\n", "invalid Unicode");
    then_refused("[a]: 1\n", "a key must be a string");
    then_refused("a: 1\nb: \xff\n", "f:2:4: the file contains a NUL byte or invalid UTF-8");
    then_refused("a: \"x\\0y\"\n", "NUL");
}
END_TEST

START_TEST(the_odd_corners_of_texts_are_read_right)
{
    static const char *const cases[][2] = {
        {"a: 'a''''b'\n", "a''b"},
        {"a: |\nc: d\n", ""},
        {"a: >\n\nc: d\n", ""},
        {"a: |\n  b", "b"},
        {"a: >\n  b\n\n    c\n", "b\n\n  c\n"},
        {"a: \"b\\\n\n  c\"\n", "b\nc"},
        {"a: \"b\\\\\\\n  c\"\n", "b\\c"},
        {"a: \"b\\ \n  c\"\n", "b  c"},
        {"a: b\xc2\x85", "b"},
        {"a:\tb ? c\nd:\te\n", "b ? c"},
        {"\xef\xbb\xbf"
         "a: b\r\nc: d\r\n",
         "b"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(yaml_freep) struct yaml *root = NULL;
        struct err e = {0};
        ck_assert_msg(yaml_parse("f", cases[i][0], strlen(cases[i][0]), &root, &e) == 0, "%zu: %s",
                      i, e.msg);
        ck_assert_str_eq(root->keys[0]->text, "a");
        ck_assert_str_eq(root->items[0]->text, cases[i][1]);
    }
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

START_TEST(what_would_keep_libyaml_busy_is_refused)
{
    static const char *const line_ends[] = {"\n", "\r", "\xc2\x85", "\xe2\x80\xa8"};
    for (size_t k = 0; k < ARRAY_SIZE(line_ends); k++) {
        CLEANUP(buf_done) struct buf tags = {0};
        for (int i = 0; i < 1000; i++)
            buf_addf(&tags, "%%TAG !a%d! b%s", i, line_ends[k]);
        then_refused(buf_str(&tags), "lines begin with %TAG");
    }
}
END_TEST

START_TEST(the_longest_key_and_every_digit_are_read_back)
{
    char key[YAML_KEY_BYTES_MAX + 1] = {0};
    memset(key, '\t', YAML_KEY_BYTES_MAX);
    CLEANUP(json_decrefp) json_t *object = json_pack("{s[{s[ff]}]}", key, key, 0.1, 0.1 + 0.2);
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(yaml_freep) struct yaml *root = NULL;
    yaml_write(&text, object);
    ck_assert_int_eq(yaml_parse("f", buf_str(&text), text.len, &root, NULL), 0);
    const struct yaml *inner = root->items[0]->items[0];
    ck_assert_str_eq(inner->keys[0]->text, key);
    ck_assert_str_eq(inner->items[0]->items[0]->text, "0.1");
    ck_assert_str_eq(inner->items[0]->items[1]->text, "0.30000000000000004");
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

UNIT_MAIN("common/text/yaml", mistakes_are_named_with_their_place, aliases_cannot_blow_a_file_up,
          depth_is_bounded_also_through_aliases, what_would_keep_libyaml_busy_is_refused,
          the_odd_corners_of_texts_are_read_right, the_longest_key_and_every_digit_are_read_back,
          every_string_that_is_written_is_read_back)
