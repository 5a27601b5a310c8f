/* The query parameters of POST /build. */
#include "agent/swarm-build/classic/query.h"

#include "common/http/http_message.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static int read_target(struct classic_query *q, const char *target, struct err *e)
{
    CLEANUP(http_fields_done) struct http_fields query = {0};
    CLEANUP(freep) char *path = NULL;
    ck_assert_int_eq(http_target_split(target, &path, &query, e), 0);
    return classic_query_read(q, &query, e);
}

static void then_json(const json_t *value, const char *expected)
{
    CLEANUP(freep) char *text = json_dumps(value, JSON_COMPACT);
    ck_assert_str_eq(text, expected);
}

START_TEST(the_defaults_that_dockers_cli_sends_set_nothing)
{
    CLEANUP(classic_query_done) struct classic_query q = {0};
    struct err e = {0};
    ck_assert_int_eq(read_target(&q,
                                 "/build?buildargs={}&cgroupparent=&cpuperiod=0&cpusetcpus=&labels="
                                 "null&memory=0&rm=1&shmsize=0&target=&ulimits=null&version=1",
                                 &e),
                     0);
    then_json(q.build.host_config, "{}");
    ck_assert(q.build.is_classic && q.build.target == NULL && q.build.tags[0] == NULL);
}
END_TEST

START_TEST(limits_become_a_host_config_and_tags_are_normalised)
{
    CLEANUP(classic_query_done) struct classic_query q = {0};
    struct err e = {0};
    ck_assert_int_eq(read_target(&q,
                                 "/build?t=a&t=docker.io/library/a:latest&t=b:1&memswap=-1&"
                                 "networkmode=host&extrahosts=h:10.0.0.1&dialect=buildkit&"
                                 "buildargs={\"A\":\"1\",\"B\":null}",
                                 &e),
                     0);
    then_json(q.build.host_config,
              "{\"NetworkMode\":\"host\",\"MemorySwap\":-1,\"ExtraHosts\":[\"h:10.0.0.1\"]}");
    then_json(q.build.args, "{\"A\":\"1\"}");
    ck_assert_str_eq(q.build.tags[0], "a:latest");
    ck_assert_str_eq(q.build.tags[1], "b:1");
    ck_assert(q.build.allows_host_network && !q.build.allows_insecure && !q.build.is_classic);
}
END_TEST

START_TEST(what_cannot_be_read_is_refused)
{
    static const char *const bad[] = {
        "t=A",          "memory=1g",        "buildargs=[]",     "ulimits={}",    "labels={\"a\":1}",
        "target=%ff",   "platform=a/b/c/d", "isolation=hyperv", "securityopt=x", "allow=all",
        "dialect=other"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        CLEANUP(classic_query_done) struct classic_query q = {0};
        CLEANUP(freep) char *target = xasprintf("/build?%s", bad[i]);
        struct err e = {0};
        ck_assert_msg(read_target(&q, target, &e) == ERR_INVALID, "%s", bad[i]);
    }
}
END_TEST

UNIT_MAIN("agent/swarm-build/classic/query", the_defaults_that_dockers_cli_sends_set_nothing,
          limits_become_a_host_config_and_tags_are_normalised, what_cannot_be_read_is_refused)
