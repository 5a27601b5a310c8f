/* Tests of agent/swarm-build/in-swarmd/settings.c. */
#include "agent/swarm-build/in-swarmd/settings.h"

#include "common/buf.h"
#include "common/mem.h"
#include "proto/message.h"
#include "tests/lib/unit.h"

static BuildSettings *when_read(const char *text)
{
    struct err e = {0};
    BuildSettings *settings = builder_settings_read(text, &e);
    ck_assert_msg(settings != NULL, "%s", e.msg);
    return settings;
}

static void then_rule_is(const BuildCacheRule *rule, BuildCacheRule expected)
{
    CLEANUP(buf_done) struct buf a = {0};
    CLEANUP(buf_done) struct buf b = {0};
    expected.base = rule->base;
    message_pack(&rule->base, &a);
    message_pack(&expected.base, &b);
    ck_assert_uint_eq(a.len, b.len);
    ck_assert_mem_eq(a.data, b.data, a.len);
}

static void then_refuses(const char *text, const char *reason)
{
    struct err e = {0};
    ck_assert_ptr_null(builder_settings_read(text, &e));
    ck_assert_msg(strstr(e.msg, reason) != NULL, "%s", e.msg);
}

START_TEST(by_default_the_cache_is_bounded_and_no_step_is_privileged)
{
    CLEANUP(message_freep) BuildSettings *plain = when_read("");
    CLEANUP(message_freep) BuildSettings *no_gc = when_read("{\"gc\":{\"enabled\":false}}");
    CLEANUP(message_freep)
    BuildSettings *insecure = when_read("{\"entitlements\":{\"security-insecure\":true}}");
    ck_assert(plain->gc);
    ck_assert(!plain->allows_insecure);
    ck_assert(plain->allows_host_network);
    ck_assert(!no_gc->gc);
    ck_assert(insecure->allows_insecure);
}
END_TEST

START_TEST(a_policy_is_read_in_dockers_old_and_new_spelling)
{
    CLEANUP(message_freep)
    BuildSettings *sized = when_read("{\"gc\":{\"defaultKeepStorage\":\"2KB\"}}");
    ck_assert_int_eq(sized->default_policy->reserved_bytes, 2048);
    CLEANUP(message_freep)
    BuildSettings *s = when_read(
        "{\"gc\":{\"policy\":[{\"keepStorage\":\"1KB\",\"filter\":[\"unused-for=1s\"]},"
        "{\"maxUsedSpace\":\"1MB\",\"all\":true,\"filter\":{\"type\":{\"regular\":true}}}]}}");
    ck_assert_uint_eq(s->n_policy, 2);
    then_rule_is(s->policy[0],
                 (BuildCacheRule){.reserved_bytes = 1024, .unused_for_ns = 1000000000});
    then_rule_is(s->policy[1], (BuildCacheRule){.all = 1,
                                                .max_used_bytes = 1048576,
                                                .filters = (char *[]){"type==\"regular\""},
                                                .n_filters = 1});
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

UNIT_MAIN("agent/swarm-build/in-swarmd/settings",
          by_default_the_cache_is_bounded_and_no_step_is_privileged,
          a_policy_is_read_in_dockers_old_and_new_spelling, a_mistake_is_named)
