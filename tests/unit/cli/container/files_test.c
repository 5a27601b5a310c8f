/* files_test.c - `cp` out of a container that changes its files between our two questions. */
#include "cli/container/files.h"

#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

START_TEST(what_appears_meanwhile_is_not_poured_into_the_terminal)
{
    pid_t pid = given_server((const char *const[]){
        "HTTP/1.1 404 X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}", /* the container
                                                                                  exists */
        "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\ntar", NULL});
    struct said s = run(host, (const char *const[]){"cp", "web:/log", "/nonexistent", NULL});
    then_server_is_done(pid);
    ck_assert_int_ne(s.code, 0);
    ck_assert_ptr_nonnull(strstr(s.err, "try again"));
    said_done(&s);
}
END_TEST

UNIT_MAIN("cli/files", what_appears_meanwhile_is_not_poured_into_the_terminal)
