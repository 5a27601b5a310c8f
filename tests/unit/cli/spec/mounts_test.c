/* mounts_test.c - --mount, and the words of a command line. */
#include "cli/spec/mounts.h"

#include <string.h>

#include "cli/flags/fields.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static char *parsed(const char *text, struct err *e)
{
    CLEANUP(json_decrefp) json_t *mount = NULL;
    return mounts_parse(text, &mount, e) == 0 ? json_dumps(mount, JSON_COMPACT) : NULL;
}

START_TEST(a_mount_of_each_type_is_read)
{
    CLEANUP(freep) char *bind = parsed("type=bind,src=/a,dst=/b,readonly", NULL);
    CLEANUP(freep) char *volume = parsed("source=v,target=/v,\"volume-label=a=b,c\"", NULL);
    CLEANUP(freep) char *tmpfs = parsed("type=tmpfs,dst=/t,tmpfs-size=64m,tmpfs-mode=1770", NULL);
    ck_assert_str_eq(bind, "{\"Type\":\"bind\",\"Source\":\"/a\",\"Target\":\"/b\","
                           "\"ReadOnly\":true}");
    ck_assert_str_eq(volume, "{\"Type\":\"volume\",\"Source\":\"v\",\"Target\":\"/v\","
                             "\"VolumeOptions\":{\"Labels\":{\"a\":\"b,c\"}}}");
    ck_assert_str_eq(tmpfs, "{\"Type\":\"tmpfs\",\"Target\":\"/t\",\"TmpfsOptions\":"
                            "{\"SizeBytes\":67108864,\"Mode\":1016}}");
}
END_TEST

START_TEST(mounts_that_cannot_work_are_refused)
{
    static const char *const bad[] = {"type=bind,src=/a",
                                      "type=bind,dst=/a",
                                      "type=bind,src=a,dst=/b",
                                      "type=bind,src=/a,dst=b",
                                      "type=best,dst=/b",
                                      "type=tmpfs,src=/a,dst=/b",
                                      "type=tmpfs,dst=/b,volume-nocopy",
                                      "type=tmpfs,dst=/b,tmpfs-mode=9",
                                      "dst=/b,colour=red",
                                      "dst=/b,readonly=perhaps",
                                      "\"dst=/b",
                                      ""};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct err e = {0};
        ck_assert_msg(parsed(bad[i], &e) == NULL, "%s", bad[i]);
        ck_assert_ptr_nonnull(strstr(e.msg, "invalid mount"));
    }
}
END_TEST

START_TEST(words_are_split_as_a_shell_does)
{
    char **words;
    ck_assert_int_eq(fields_split_words("a 'b c' \"d \\\" e\" f\\ g ''", &words, NULL), 0);
    ck_assert_uint_eq(strv_len(words), 5);
    ck_assert_str_eq(words[1], "b c");
    ck_assert_str_eq(words[2], "d \" e");
    ck_assert_str_eq(words[3], "f g");
    ck_assert_str_eq(words[4], "");
    strv_free(words);
    ck_assert_int_lt(fields_split_words("a 'b", &words, NULL), 0);
}
END_TEST

START_TEST(bind_recursive_has_dockers_four_values)
{
    static const char *const cases[][2] = {
        {"enabled", "}"},
        {"disabled", ",\"BindOptions\":{\"NonRecursive\":true}}"},
        {"writable", ",\"BindOptions\":{\"ReadOnlyNonRecursive\":true}}"},
        {"readonly", ",\"BindOptions\":{\"ReadOnlyForceRecursive\":true}}"}};
    struct err e = {0};
    ck_assert_ptr_null(parsed("type=bind,src=/a,dst=/b,bind-recursive=true", &e));
    ck_assert_ptr_nonnull(strstr(e.msg, "expected enabled, disabled, writable or readonly"));
    ck_assert_ptr_null(parsed("type=volume,dst=/b,bind-recursive=enabled", &e));
    ck_assert_ptr_nonnull(strstr(e.msg, "bind-recursive applies to type=bind"));
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(freep)
        char *text = xasprintf("type=bind,src=/a,dst=/b,ro,bind-recursive=%s", cases[i][0]);
        CLEANUP(freep)
        char *expected =
            xasprintf("{\"Type\":\"bind\",\"Source\":\"/a\",\"Target\":\"/b\",\"ReadOnly\":true%s",
                      cases[i][1]);
        CLEANUP(freep) char *got = parsed(text, NULL);
        ck_assert_pstr_eq(got, expected);
    }
}
END_TEST

UNIT_MAIN("cli/mounts", a_mount_of_each_type_is_read, mounts_that_cannot_work_are_refused,
          words_are_split_as_a_shell_does, bind_recursive_has_dockers_four_values)
