/* last_words_test.c - a failed task's last lines are its own. */
#include "cli/task/last_words.h"

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "common/mem.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/server.h"

#define OK(type)                                                                                   \
    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/" type "\r\n\r\n"

/* What is printed of a task with a terminal, whose log is answered so. The caller's. */
static char *when_printed(const char *log, size_t log_bytes)
{
    static const char task[] =
        OK("json") "{\"Spec\":{\"ContainerSpec\":{\"TTY\":true}},"
                   "\"Status\":{\"ContainerStatus\":{\"ContainerID\":\"c\"}}}";
    pid_t pid = given_server_of_bytes((const char *[]){task, log, NULL},
                                      (size_t[]){strlen(task), log_bytes});
    char *said;
    size_t n;
    struct app a = {.err = open_memstream(&said, &n)};
    ck_assert_int_eq(client_new(&a.client, host, NULL), 0);
    CLEANUP(json_decrefp) json_t *words = last_words_fetch(&a, "t");
    last_words_print(&a, words);
    ck_assert_int_eq(fclose(a.err), 0);
    client_free(a.client);
    then_server_is_done(pid);
    return said;
}

START_TEST(a_remark_of_the_manager_is_no_line_of_the_task)
{
    static const char log[] =
        OK("vnd.docker.multiplexed-stream") "\1\0\0\0\0\0\0\3hi\n"
                                            "\3\0\0\0\0\0\0\x28"
                                            "logs of node h3 are missing: it is down\n";

    CLEANUP(freep) char *said = when_printed(log, sizeof(log) - 1);

    then_asked("remarksApart=1");
    ck_assert_str_eq(said, "log tail:\n"
                           "  | hi\n"
                           "warning: logs of node h3 are missing: it is down\n");
}
END_TEST

START_TEST(a_daemon_that_sends_a_terminal_raw_all_the_same_is_understood)
{
    static const char log[] = OK("vnd.docker.raw-stream") "hi\n";

    CLEANUP(freep) char *said = when_printed(log, sizeof(log) - 1);

    ck_assert_str_eq(said, "log tail:\n  | hi\n");
}
END_TEST

UNIT_MAIN("cli/last_words", a_remark_of_the_manager_is_no_line_of_the_task,
          a_daemon_that_sends_a_terminal_raw_all_the_same_is_understood)
