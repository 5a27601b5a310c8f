/* client_test.c - the client against a server that says what the test tells it to. */
#include "cli/base/client.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/server.h"

static void free_client(struct client **c)
{
    client_free(*c);
}

START_TEST(json_comes_back_and_a_stale_connection_is_replaced)
{
    static const char *const answers[] = {
        "HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n{\"a\":1}",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n{\"a\r\n4\r\n\":2}\r\n0\r\n\r\n",
        NULL};
    pid_t pid = given_server(answers);
    CLEANUP(free_client) struct client *c = NULL;
    ck_assert_int_eq(client_new(&c, host, NULL), 0);
    for (int i = 1; i <= 2; i++) {
        CLEANUP(json_decrefp) json_t *j = NULL;
        struct err e = {0};
        ck_assert_msg(client_json(c, "GET", "/x", NULL, &j, &e) == 0, "%s", e.msg);
        ck_assert_int_eq(json_integer_value(json_get(j, "a")), i);
    }
    then_server_is_done(pid);
}
END_TEST

START_TEST(the_servers_message_becomes_the_error)
{
    static const char *const answers[] = {"HTTP/1.1 500 X\r\nContent-Length: 69\r\n\r\n"
                                          "{\"message\":\"rpc error: code = Unknown desc = update "
                                          "out of sequence\"}",
                                          "HTTP/1.1 404 X\r\nContent-Length: 0\r\n\r\n", NULL};
    pid_t pid = given_server(answers);
    struct err e = {0};
    CLEANUP(free_client) struct client *c = NULL;
    ck_assert_int_eq(client_new(&c, host, NULL), 0);
    ck_assert_int_eq(client_json(c, "POST", "/x", NULL, NULL, &e), ERR_CONFLICT);
    ck_assert_str_eq(e.msg, "rpc error: code = Unknown desc = update out of sequence");
    ck_assert_int_eq(client_json(c, "POST", "/x", NULL, NULL, &e), ERR_NOT_FOUND);
    then_server_is_done(pid);
}
END_TEST

START_TEST(an_answer_cut_short_is_an_error)
{
    static const char *const answers[] = {"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{\"a\"",
                                          NULL};
    pid_t pid = given_server(answers);
    struct err e = {0};
    json_t *j = NULL;
    CLEANUP(free_client) struct client *c = NULL;
    ck_assert_int_eq(client_new(&c, host, NULL), 0);
    ck_assert_int_eq(client_json(c, "GET", "/x", NULL, &j, &e), ERR_UNAVAILABLE);
    then_server_is_done(pid);
}
END_TEST

START_TEST(a_missing_socket_says_what_to_do)
{
    struct err e = {0};
    json_t *j;
    CLEANUP(free_client) struct client *c = NULL;
    ck_assert_int_eq(client_new(&c, "unix:///nowhere/s", &e), 0);
    ck_assert_int_eq(client_json(c, "GET", "/x", NULL, &j, &e), ERR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(e.msg, "unix:///nowhere/s"));
    ck_assert_ptr_nonnull(strstr(e.msg, "systemctl start swarmd"));
    ck_assert_int_eq(client_new(&c, "ftp://x", &e), ERR_INVALID);
}
END_TEST

UNIT_MAIN("cli/client", json_comes_back_and_a_stale_connection_is_replaced,
          the_servers_message_becomes_the_error, an_answer_cut_short_is_an_error,
          a_missing_socket_says_what_to_do)
