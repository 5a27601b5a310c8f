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

START_TEST(an_interim_response_is_skipped_and_trailers_join_the_headers)
{
    static const char *const answers[] = {
        "HTTP/1.1 103 X\r\nLink: a\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n"
        "X-First: 1\r\n\r\n2\r\nhi\r\n0\r\nX-Late: 2\r\nX-Last: 3\r\n\r\n",
        NULL};
    pid_t pid = given_server(answers);
    CLEANUP(free_client) struct client *c = NULL;
    CLEANUP(response_done) struct response r = {0};
    ck_assert_int_eq(client_new(&c, host, NULL), 0);
    ck_assert_int_eq(client_call(c, &(struct request){.method = "DELETE", .path = "/x"}, &r, NULL),
                     0);
    ck_assert_int_eq(r.status, 200);
    ck_assert_str_eq(buf_str(&r.body), "hi");
    CLEANUP(freep) char *headers = json_dumps(r.headers, JSON_COMPACT);
    ck_assert_str_eq(headers, "{\"transfer-encoding\":\"chunked\",\"x-first\":\"1\","
                              "\"x-late\":\"2\",\"x-last\":\"3\"}");
    then_server_is_done(pid);
    then_asked("Content-Length: 0\r\n\r\n");
}
END_TEST

START_TEST(a_hijack_leaves_what_follows_the_head_in_the_socket)
{
    static const char *const answers[] = {
        "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nraw", "SSH-2.0\r\n", NULL};
    pid_t pid = given_server(answers);
    struct err e = {0};
    char rest[8] = "";
    bool has_heartbeats;
    CLEANUP(closep) int fd = -1;
    CLEANUP(free_client) struct client *c = NULL;
    ck_assert_int_eq(client_new(&c, host, NULL), 0);
    ck_assert_int_eq(client_hijack(c, "/x", NULL, &fd, &has_heartbeats, &e), 0);
    ck_assert_int_eq(read(fd, rest, sizeof(rest) - 1), 3);
    ck_assert_str_eq(rest, "raw");
    ck_assert_int_eq(client_hijack(c, "/x", NULL, &fd, &has_heartbeats, &e), ERR_CORRUPT);
    ck_assert_ptr_nonnull(strstr(e.msg, "did not send a valid HTTP response: invalid constant"));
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
          an_interim_response_is_skipped_and_trailers_join_the_headers,
          a_hijack_leaves_what_follows_the_head_in_the_socket, a_missing_socket_says_what_to_do)
