/* swarm_test.c - changes of the swarm's settings, while the leader writes to the same object. */
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

#define ANSWER(status, body) "HTTP/1.1 " status "\r\nConnection: close\r\n\r\n" body
#define SWARM(index, name)                                                                         \
    ANSWER("200 OK", "{\"Version\":{\"Index\":" #index "},\"Spec\":{\"Name\":\"" name "\"}}")
#define STALE ANSWER("500 X", "{\"message\":\"update out of sequence\"}")

static int update(const char *const *answers)
{
    pid_t pid = given_server(answers);
    struct said s = run(host, (const char *const[]){"update", "--task-history-limit", "2", NULL});
    int code = s.code;
    said_done(&s);
    then_server_is_done(pid);
    return code;
}

START_TEST(a_new_version_with_the_same_settings_is_no_conflict)
{
    ck_assert_int_eq(update((const char *const[]){SWARM(7, "a"), STALE, SWARM(8, "a"),
                                                  ANSWER("200 OK", ""), NULL}),
                     EXIT_DONE);
    then_asked("version=8");
}
END_TEST

START_TEST(settings_that_another_has_changed_are_not_overwritten)
{
    ck_assert_int_eq(update((const char *const[]){SWARM(7, "a"), STALE, SWARM(8, "b"), NULL}),
                     EXIT_CONFLICT);
}
END_TEST

UNIT_MAIN("cli/swarm", a_new_version_with_the_same_settings_is_no_conflict,
          settings_that_another_has_changed_are_not_overwritten)
