/* console_test.c - which Host and Origin a browser's request may have. */
#include "common/console/console.h"

#include <string.h>

#include "common/http/http_server.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static bool has_name(void *arg, const char *name)
{
    (void)arg;
    return strcmp(name, "manager.example") == 0 || strcmp(name, "::1") == 0;
}

/* `headers` are pairs of a name and a value, and then NULL. */
static bool is_served(const char *method, const char *path, const char *const *headers)
{
    static const struct console_site site = {
        .scheme = "https", .has_name = has_name, .name_advice = "use its name"};
    CLEANUP(freep) char *own_path = xstrdup(path);
    struct http_request r = {.method = method, .path = own_path};
    for (; *headers != NULL; headers += 2)
        http_fields_add(&r.headers, headers[0], headers[1]);
    int rv = console_check_request(&r, &site, NULL);
    http_fields_done(&r.headers);
    ck_assert(rv == 0 || rv == ERR_DENIED);
    return rv == 0;
}

#define SERVED(method, path, ...) is_served(method, path, (const char *[]){__VA_ARGS__, NULL})
#define HOST                      "Host", "manager.example:2376"
#define NAVIGATION                "Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "document"

START_TEST(only_the_servers_own_names_are_served)
{
    static const char *const own[] = {"manager.example", "Manager.Example:1", "[::1]:2376"};
    static const char *const others[] = {
        "",     "other.example", "manager.example.other.example", "manager.example:1@other.example",
        "[::1", "[::1]x"};
    for (size_t i = 0; i < ARRAY_SIZE(own); i++)
        ck_assert_msg(SERVED("GET", "/", "Host", own[i]), "%s", own[i]);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        ck_assert_msg(!SERVED("GET", "/", "Host", others[i]), "%s", others[i]);
    ck_assert(!SERVED("GET", "/", "Accept", "*/*"));
    ck_assert(!SERVED("GET", "/", HOST, "Host", "other.example"));
}
END_TEST

START_TEST(an_origin_must_have_the_same_scheme_name_and_port)
{
    static const char *const others[] = {"null", "http://manager.example:2376",
                                         "https://manager.example", "https://other.example:2376"};
    ck_assert(SERVED("POST", "/nodes", HOST, "Origin", "https://manager.example:2376"));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        ck_assert_msg(!SERVED("POST", "/nodes", HOST, "Origin", others[i]), "%s", others[i]);
}
END_TEST

START_TEST(another_site_may_only_link_to_the_console)
{
    ck_assert(SERVED("GET", "/", HOST, "Sec-Fetch-Site", "cross-site", NAVIGATION));
    ck_assert(!SERVED("GET", "/nodes", HOST, "Sec-Fetch-Site", "cross-site", NAVIGATION));
    ck_assert(!SERVED("POST", "/", HOST, "Sec-Fetch-Site", "cross-site", NAVIGATION));
    ck_assert(!SERVED("GET", "/", HOST, "Sec-Fetch-Site", "same-site", "Sec-Fetch-Mode", "navigate",
                      "Sec-Fetch-Dest", "iframe"));
    ck_assert(SERVED("GET", "/nodes", HOST, "Sec-Fetch-Site", "same-origin"));
}
END_TEST

UNIT_MAIN("common/console/console", only_the_servers_own_names_are_served,
          an_origin_must_have_the_same_scheme_name_and_port,
          another_site_may_only_link_to_the_console)
