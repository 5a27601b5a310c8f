/* rebalance_test.c - how `rebalance --apply` ends when a move does not, and plans in parts. */
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

#define WORDS(...)           ((const char *const[]){__VA_ARGS__, NULL})
#define ANSWER(status, json) "HTTP/1.1 " status "\r\nConnection: close\r\n\r\n" json
#define OK(json)             ANSWER("200 OK", json)
#define GONE                 ANSWER("404 Not Found", "{\"message\":\"not found\"}")
#define AT(second)           "\"2026-01-01T00:00:" second "Z\""
#define PLAN(more)                                                                                 \
    OK("{\"Moves\":[{\"Service\":\"web\",\"ServiceID\":\"s\",\"Slot\":1,\"TaskID\":\"old\","       \
       "\"From\":{\"ID\":\"a\"},\"To\":{\"ID\":\"b\"}}]" more "}")
#define BEGUN OK("{\"ID\":\"new\"}")
#define TASK(desired, state, error)                                                                \
    OK("{\"DesiredState\":\"" desired "\",\"Status\":{\"State\":\"" state "\",\"Err\":\"" error    \
       "\"},\"CreatedAt\":" AT("20") "}")
#define RUNS            TASK("running", "running", "")
#define STOPPED         TASK("shutdown", "shutdown", "")
#define SERVICE(second) OK("{\"UpdatedAt\":" AT(second) "}")
#define NODE(availability)                                                                         \
    OK("{\"Status\":{\"State\":\"ready\"},\"Spec\":{\"Availability\":\"" availability "\"}}")

static void then_it_ends(const char *const *answers, int code, const char *words)
{
    pid_t pid = given_server(answers);
    struct said s = run(host, WORDS("rebalance", "--apply", "--delay", "0s", "--json"));
    ck_assert_msg(s.code == code && strstr(s.out, words) != NULL, "%d: %s", s.code, s.out);
    then_server_is_done(pid);
    said_done(&s);
}

START_TEST(a_move_that_others_have_overtaken_is_a_conflict_and_no_damage)
{
    then_it_ends(WORDS(PLAN(""), BEGUN, GONE, GONE, GONE), EXIT_CONFLICT, "has been removed");
    then_it_ends(WORDS(PLAN(""), BEGUN, STOPPED, STOPPED, SERVICE("21")), EXIT_CONFLICT,
                 "updated or scaled");
    then_it_ends(WORDS(PLAN(""), BEGUN, STOPPED, RUNS, SERVICE("10"), NODE("drain")), EXIT_CONFLICT,
                 "node b no longer accepts tasks (drain)");
}
END_TEST

START_TEST(one_that_fails_by_itself_says_what_is_left)
{
    then_it_ends(WORDS(PLAN(""), BEGUN, TASK("shutdown", "pending", "no room"), RUNS, SERVICE("10"),
                       NODE("active")),
                 EXIT_PLACEMENT, "no room; the task keeps running on");
    then_it_ends(WORDS(PLAN(""), BEGUN, TASK("shutdown", "failed", "exit 1"), STOPPED),
                 EXIT_DEGRADED, "exit 1; the old task has ended too");
}
END_TEST

START_TEST(all_parts_of_a_plan_are_asked_for_and_the_summary_has_the_error)
{
    then_it_ends(WORDS(PLAN(",\"IsCut\":true,\"Next\":\"x\""), BEGUN, RUNS, STOPPED,
                       PLAN(",\"Next\":\"y\""), BEGUN, RUNS, STOPPED, GONE),
                 EXIT_ERROR, "2 of 2 moved; not found");
    then_asked("from=y");
}
END_TEST

UNIT_MAIN("cli/rebalance", a_move_that_others_have_overtaken_is_a_conflict_and_no_damage,
          one_that_fails_by_itself_says_what_is_left,
          all_parts_of_a_plan_are_asked_for_and_the_summary_has_the_error)
