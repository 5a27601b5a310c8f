/* typos_test.c - a mistyped command, flag or name gets a suggestion, and nonsense gets none. */
#include "cli/typos.h"

#include "common/mem.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

#define WORDS(...)               ((const char *const[]){__VA_ARGS__, NULL})
#define ANSWER(status, body)     "HTTP/1.1 " #status " X\r\nConnection: close\r\n\r\n" body
#define REFUSAL(status, message) ANSWER(status, "{\"message\":\"" message "\"}")
#define SERVICES                                                                                   \
    ANSWER(200, "[{\"Spec\":{\"Name\":\"web\"}},{\"Spec\":{\"Name\":\"shop_api\",\"Labels\":"      \
                "{\"com.docker.stack.namespace\":\"shop\"}}}]")

START_TEST(commands_and_flags)
{
    static const struct {
        const char *words[5], *meant; /* NULL: nothing */
    } cases[] = {
        {{"servce", "ls"}, "service"},
        {{"nodes"}, "node"},
        {{"SERVICE"}, "service"},
        {{"jion"}, "join"},
        {{"plan"}, "stack plan"},
        {{"scale", "web=2"}, "service scale"},
        {{"service", "craete"}, "create"},
        {{"service", "lsit"}, "ls"},
        {{"service", "delete"}, "rm"},
        {{"stack", "dep"}, "deploy"},
        {{"help", "netwrok"}, "network"},
        {{"service", "create", "--replica", "2"}, "--replicas"},
        {{"service", "create", "--pubilsh=80"}, "--publish"},
        {{"service", "create", "-name", "web"}, "--name"},
        {{"service", "create", "--env-add", "A=1"}, "--env"},
        {{"service", "update", "--env", "A=1"}, "--env-add"},
        {{"service", "create", "--mount=tagret=/a", "image"}, "target"},
        {{"--hots", "x"}, "--host"},
        {{"frobnicate"}, NULL},
        {{"service", "x"}, NULL},
        {{"service", "ls", "--frobnicate"}, NULL},
        {{"service", "ls", "-Z"}, NULL},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(said_done) struct said s = run(NOWHERE, cases[i].words);
        CLEANUP(freep)
        char *expected =
            xasprintf("(did you mean %s?)", cases[i].meant != NULL ? cases[i].meant : "");
        ck_assert_int_eq(s.code, EXIT_USAGE);
        ck_assert_msg(cases[i].meant != NULL ? strstr(s.err, expected) != NULL
                                             : strstr(s.err, "did you mean") == NULL,
                      "%zu: %.300s", i, s.err);
    }
}
END_TEST

static void then_says(const char *const *words, const char *const *answers, const char *expected)
{
    pid_t pid = given_server(answers);
    CLEANUP(said_done) struct said s = run(host, words);
    then_server_is_done(pid);
    ck_assert_str_eq(s.err, expected);
    ck_assert_int_eq(s.code, EXIT_ERROR);
}

START_TEST(names_are_listed_once_for_all_arguments)
{
    then_says(WORDS("service", "inspect", "wbe", "api", "db"),
              WORDS(REFUSAL(404, "service wbe not found"), SERVICES,
                    REFUSAL(404, "service api not found"), REFUSAL(404, "service db not found")),
              "swarm: service wbe not found (did you mean web?)\n"
              "swarm: service api not found (did you mean shop_api?)\n"
              "swarm: service db not found\n");
}
END_TEST

START_TEST(a_stack_and_a_volume_have_other_messages)
{
    then_says(WORDS("stack", "ps", "shpo"), WORDS(ANSWER(200, "[]"), SERVICES),
              "swarm: nothing found in stack: shpo (did you mean shop?)\n");
    then_says(WORDS("volume", "rm", "dtaa"),
              WORDS(REFUSAL(404, "get dtaa: no such volume"),
                    ANSWER(200, "{\"Volumes\":[{\"Name\":\"data\"}]}")),
              "swarm: get dtaa: no such volume (did you mean data?)\n");
}
END_TEST

START_TEST(who_may_not_list_gets_the_error_alone_and_without_the_rpc_prefix)
{
    then_says(WORDS("node", "inspect", "h11"),
              WORDS(REFUSAL(404, "rpc error: code = NotFound desc = node h11 not found"),
                    REFUSAL(403, "denied")),
              "swarm: node h11 not found\n");
}
END_TEST

UNIT_MAIN("cli/typos", commands_and_flags, names_are_listed_once_for_all_arguments,
          a_stack_and_a_volume_have_other_messages,
          who_may_not_list_gets_the_error_alone_and_without_the_rpc_prefix)
