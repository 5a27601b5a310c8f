/* Tests of agent/builder/settings.c. */
#include "agent/builder/settings.h"

#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static void then_reads(const char *text, const char *key, const char *expected)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *settings = builder_settings_read(text, &e);
    ck_assert_msg(settings != NULL, "%s", e.msg);
    CLEANUP(freep)
    char *got =
        json_dumps(json_object_get(settings, key), JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    ck_assert_pstr_eq(got, expected);
}

static void then_refuses(const char *text, const char *reason)
{
    struct err e = {0};
    ck_assert_ptr_null(builder_settings_read(text, &e));
    ck_assert_msg(strstr(e.msg, reason) != NULL, "%s", e.msg);
}

START_TEST(by_default_the_cache_is_bounded_and_no_step_is_privileged)
{
    then_reads("", "gc", "true");
    then_reads("", "insecure", "false");
    then_reads("", "host_network", "true");
    then_reads("{\"gc\":{\"enabled\":false}}", "gc", "false");
    then_reads("{\"entitlements\":{\"security-insecure\":true}}", "insecure", "true");
}
END_TEST

START_TEST(a_policy_is_read_in_dockers_old_and_new_spelling)
{
    then_reads("{\"gc\":{\"defaultKeepStorage\":\"2KB\"}}", "reserved", "2048");
    then_reads(
        "{\"gc\":{\"policy\":[{\"keepStorage\":\"1KB\",\"filter\":[\"unused-for=1s\"]},"
        "{\"maxUsedSpace\":\"1MB\",\"all\":true,\"filter\":{\"type\":{\"regular\":true}}}]}}",
        "policy",
        "[{\"all\":false,\"reserved\":1024,\"unused_for_ns\":1000000000},"
        "{\"all\":true,\"filters\":[\"type==\\\"regular\\\"\"],\"max_used\":1048576}]");
}
END_TEST

START_TEST(a_mistake_is_named)
{
    then_refuses("[]", "must be a JSON object");
    then_refuses("{\"gc\":{\"defaultKeepStorage\":\"much\"}}", "defaultKeepStorage");
    then_refuses("{\"gc\":{\"policy\":[{},{\"filter\":[\"colour=red\"]}]}}", "policy 2");
    then_refuses("{\"gc\":{\"policy\":[{\"filter\":[\"until=soon\"]}]}}", "a duration");
}
END_TEST

UNIT_MAIN("agent/builder/settings", by_default_the_cache_is_bounded_and_no_step_is_privileged,
          a_policy_is_read_in_dockers_old_and_new_spelling, a_mistake_is_named)
