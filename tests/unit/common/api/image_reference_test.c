/* Tests of common/api/image_reference.c. */
#include "common/api/image_reference.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

#define HEX64 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void then_means(const char *text, const char *full, const char *familiar)
{
    struct reference r;
    struct err e = {0};
    ck_assert_msg(reference_parse(&r, text, &e) == 0, "%s: %s", text, e.msg);
    reference_default_tag(&r);
    CLEANUP(freep) char *name = reference_name(&r);
    CLEANUP(freep)
    char *got = r.tag != NULL ? reference_tagged(&r) : xasprintf("%s@%s", name, r.digest);
    CLEANUP(freep) char *shown = reference_familiar(&r);
    ck_assert_str_eq(got, full);
    ck_assert_str_eq(shown, familiar);
    reference_done(&r);
}

static void then_refused(const char *text, const char *words)
{
    struct reference r;
    struct err e = {0};
    ck_assert_msg(reference_parse(&r, text, &e) == ERR_INVALID, "%s was taken", text);
    ck_assert_ptr_nonnull(strstr(e.msg, words));
}

START_TEST(what_is_left_out_is_filled_in_and_hidden_again)
{
    then_means("alpine", "docker.io/library/alpine:latest", "alpine:latest");
    then_means("me/app:1.2-rc_3", "docker.io/me/app:1.2-rc_3", "me/app:1.2-rc_3");
    then_means("index.docker.io/library/a", "docker.io/library/a:latest", "a:latest");
    then_means("docker.io/library/a/b:1", "docker.io/library/a/b:1", "library/a/b:1");
}
END_TEST

START_TEST(the_first_part_is_a_registry_if_it_looks_like_one)
{
    then_means("localhost/x", "localhost/x:latest", "localhost/x:latest");
    then_means("reg:5000/x:1", "reg:5000/x:1", "reg:5000/x:1");
    then_means("[::1]:5000/x:1", "[::1]:5000/x:1", "[::1]:5000/x:1");
    then_means("quay.io/a/b", "quay.io/a/b:latest", "quay.io/a/b:latest");
    then_means("reg/x", "docker.io/reg/x:latest", "reg/x:latest");
}
END_TEST

START_TEST(a_digest_stands_for_a_tag)
{
    then_means("a@sha256:" HEX64, "docker.io/library/a@sha256:" HEX64, "a@sha256:" HEX64);
    then_means("a:1@sha256:" HEX64, "docker.io/library/a:1", "a:1@sha256:" HEX64);
}
END_TEST

START_TEST(the_familiar_form_is_never_read_as_another_name)
{
    then_means("docker.io/a.b/c", "docker.io/a.b/c:latest", "docker.io/a.b/c:latest");
    then_means("docker.io/localhost/c", "docker.io/localhost/c:latest",
               "docker.io/localhost/c:latest");
    then_means("library/" HEX64 ":1", "docker.io/library/" HEX64 ":1", "library/" HEX64 ":1");
}
END_TEST

START_TEST(malformed_names_are_refused)
{
    static const char *const bad[] = {"",      ":1",   "a:",    "a//b",  "/a",   "a/",     "a..b",
                                      "a.",    "_a",   "a___b", "a b",   "a:-1", "a@b",    "../a",
                                      "a:b:c", "-a/b", "a\nb",  "r:x/a", "r:/a", "h_h.x/a"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        then_refused(bad[i], i == 12 ? "digest" : "invalid reference format");
    then_refused("Alpine", "must be lowercase");
    then_refused(HEX64, "cannot specify 64-byte hexadecimal strings");
    then_refused("a@sha256:12", "invalid reference format");
}
END_TEST

START_TEST(lengths_are_bounded)
{
    char tag[2 + 129 + 1], name[260];
    memset(tag, 't', sizeof(tag) - 1);
    tag[0] = 'a', tag[1] = ':', tag[sizeof(tag) - 1] = '\0';
    then_refused(tag, "invalid reference format");
    memset(name, 'n', sizeof(name) - 1);
    name[sizeof(name) - 1] = '\0';
    then_refused(name, "must not be more than 255 characters");
}
END_TEST

UNIT_MAIN("agent/image/reference", what_is_left_out_is_filled_in_and_hidden_again,
          the_first_part_is_a_registry_if_it_looks_like_one, a_digest_stands_for_a_tag,
          the_familiar_form_is_never_read_as_another_name, malformed_names_are_refused,
          lengths_are_bounded)
