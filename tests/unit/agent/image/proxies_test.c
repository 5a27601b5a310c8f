/* Tests of agent/image/proxies.c. */
#include "agent/image/proxies.h"

#include <stdbool.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(exceptions_are_read_as_go_reads_them)
{
    static const struct {
        const char *no_proxy, *host;
        bool is_direct;
    } cases[] = {
        {"", "a.test", false},
        {"", "localhost", true},
        {"", "127.9.9.9", true},
        {"", "[::1]", true},
        {"x,*", "a.test", true},
        {"a.test", "A.Test", true},
        {"a.test", "r.a.test", true},
        {"a.test", "aa.test", false},
        {".a.test", "a.test", false},
        {".a.test", "r.a.test", true},
        {"*.a.test", "a.test", false},
        {" x.test ,, *.a.test\r\n", "r.s.a.test", true},
        {"a.test:443", "a.test", true},
        {"a.test:5000", "a.test", false},
        {":443,[,]", "a.test", false},
        {"10.0.0.0/8", "10.1.2.3", true},
        {"10.0.0.0/8", "11.1.2.3", false},
        {"10.0.0.0/8", "a.test", false},
        {"10.1.2.3:443", "10.1.2.3", true},
        {"10.1.2.3", "110.1.2.3", false},
        {"fd00::/8", "[fd00::1]", true},
        {"fd00:0::1", "[fd00::1]", true},
        {"[fd00::1]:443", "[fd00::1]", true},
        {"[fd00::1]:80", "[fd00::1]", false},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct proxies p = {.http = "", .https = "proxy", .no_proxy = cases[i].no_proxy};
        ck_assert_msg((proxies_choose(&p, "https", cases[i].host, "443") == NULL) ==
                          cases[i].is_direct,
                      "%s with NO_PROXY=%s", cases[i].host, cases[i].no_proxy);
        ck_assert_ptr_null(proxies_choose(&p, "http", cases[i].host, "80"));
    }
}
END_TEST

START_TEST(a_setting_comes_before_the_upper_and_then_the_lower_case_variable)
{
    setenv("HTTP_PROXY", "upper", 1);
    setenv("HTTPS_PROXY", "upper", 1);
    setenv("https_proxy", "lower", 1);
    setenv("NO_PROXY", "", 1);
    setenv("no_proxy", "lower", 1);
    struct proxies p = proxies_resolve(&(struct proxies){.http = "set", .https = ""});
    ck_assert_str_eq(p.http, "set");
    ck_assert_str_eq(p.https, "upper");
    ck_assert_str_eq(p.no_proxy, "lower");
}
END_TEST

START_TEST(a_login_is_split_off_and_masked_however_it_is_written)
{
    static const struct {
        const char *proxy, *scheme, *address, *masked;
    } cases[] = {
        {"https://p.test:3128/", "https", "p.test:3128", "https://p.test:3128/"},
        {"me:hush@p.test", "http", "p.test", "xxxxx:xxxxx@p.test"},
        {"me:h://ush@p.test", "http", "p.test", "xxxxx:xxxxx@p.test"},
        {"socks5://me:h@u/sh@[::1]:1", "socks5", "[::1]:1", "socks5://xxxxx:xxxxx@[::1]:1"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(proxy_url_done) struct proxy_url u = proxy_url_split(cases[i].proxy);
        CLEANUP(freep) char *masked = proxy_url_masked(cases[i].proxy);
        ck_assert_str_eq(u.scheme, cases[i].scheme);
        ck_assert_str_eq(u.address, cases[i].address);
        ck_assert_str_eq(masked, cases[i].masked);
    }
}
END_TEST

UNIT_MAIN("agent/image/proxies", exceptions_are_read_as_go_reads_them,
          a_setting_comes_before_the_upper_and_then_the_lower_case_variable,
          a_login_is_split_off_and_masked_however_it_is_written)
