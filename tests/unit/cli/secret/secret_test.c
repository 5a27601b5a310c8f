/* secret_test.c - the nouns `secret` and `config`: what is asked for, and what is shown. */
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

/* Runs a command against a server that answers it with `json`. */
static struct said answered(const char *json, const char *const *words)
{
    CLEANUP(freep)
    char *answer = xasprintf("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: "
                             "%zu\r\nConnection: close\r\n\r\n%s",
                             strlen(json), json);
    pid_t pid = given_server((const char *const[]){answer, NULL});
    struct said s = run(host, words);
    then_server_is_done(pid);
    return s;
}

#define RUN(json, ...) answered(json, (const char *const[]){__VA_ARGS__, NULL})

static char data_path[] = "/tmp/swarm-secret-test-XXXXXX";

static void given_file(const char *text)
{
    int fd = mkstemp(data_path);
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
}

START_TEST(what_a_file_holds_becomes_a_secret)
{
    given_file("hush\n");
    struct said s = RUN("{\"ID\":\"s1\"}", "secret", "create", "-l", "a=b", "key", data_path);
    ck_assert_str_eq(s.out, "s1\n");
    then_asked("POST /v1.47/secrets/create ");
    then_asked("{\"Name\":\"key\",\"Labels\":{\"a\":\"b\"},\"Data\":\"aHVzaAo=\"}");
    said_done(&s);
    s = RUN("{\"ID\":\"c1\"}", "config", "create", "--template-driver", "golang", "conf",
            data_path);
    ck_assert_str_eq(s.out, "c1\n");
    then_asked("POST /v1.47/configs/create ");
    then_asked("\"Templating\":{\"Name\":\"golang\"}");
    said_done(&s);
    unlink(data_path);
}
END_TEST

START_TEST(a_file_that_is_not_there_is_said_and_nobody_is_asked)
{
    struct said s =
        run(NOWHERE, (const char *const[]){"secret", "create", "key", "/nonexistent/file", NULL});
    ck_assert_int_eq(s.code, EXIT_ERROR);
    ck_assert_ptr_nonnull(strstr(s.err, "/nonexistent/file"));
    said_done(&s);
}
END_TEST

START_TEST(lists_are_docker_s)
{
    static const char list[] =
        "[{\"ID\":\"4qvuz4ko70xaltuqbt8956gd1\",\"CreatedAt\":\"2001-01-01T00:00:00Z\","
        "\"UpdatedAt\":\"2001-01-01T00:00:00Z\",\"Spec\":{\"Name\":\"key\",\"Labels\":{\"a\":"
        "\"b\"}}}]";
    struct said s = RUN(list, "secret", "ls");
    ck_assert_ptr_nonnull(
        strstr(s.out, "ID                          NAME      DRIVER    CREATED        UPDATED\n"
                      "4qvuz4ko70xaltuqbt8956gd1   key                 "));
    said_done(&s);
    s = RUN(list, "config", "ls", "--format", "{{.ID}} {{.Name}} {{.Labels}}");
    ck_assert_str_eq(s.out, "4qvuz4ko70xaltuqbt8956gd1 key a=b\n");
    then_asked("GET /v1.47/configs ");
    said_done(&s);
}
END_TEST

UNIT_MAIN("cli/secret", what_a_file_holds_becomes_a_secret,
          a_file_that_is_not_there_is_said_and_nobody_is_asked, lists_are_docker_s)
