/* Tests of agent/swarm-image/registry/http.c: to whom credentials may be shown. */
#include "agent/swarm-image/registry/http.h"

#include "tests/lib/unit.h"

START_TEST(an_endpoint_is_its_scheme_host_and_port_however_they_are_written)
{
    static const struct {
        const char *base, *url;
        bool same;
    } cases[] = {
        {"https://a.example", "https://a.example/v2/x/blobs/uploads/1?state=2", true},
        {"https://a.example", "https://a.example:443/v2/", true},
        {"https://a.example:443", "https://A.Example/v2/", true},
        {"http://a.example", "http://a.example:80/", true},
        {"https://[::1]:5000", "https://[::1]:5000/v2/", true},
        {"https://a.example/mirror", "https://a.example/elsewhere", true},
        {"https://a.example", "http://a.example/v2/", false},
        {"https://a.example", "http://a.example:443/v2/", false},
        {"https://a.example", "https://a.example:5000/v2/", false},
        {"https://a.example", "https://a.example.evil.example/v2/", false},
        {"https://a.example", "https://a.example@evil.example/v2/", false},
        {"https://a.example", "https://a.example:443@evil.example/v2/", false},
        {"https://a.example", "/v2/", false},
        {"https://a.example", "", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        ck_assert_msg(http_same_origin(cases[i].base, cases[i].url) == cases[i].same, "%s and %s",
                      cases[i].base, cases[i].url);
}
END_TEST

START_TEST(a_url_in_a_message_has_no_secret_and_no_control_character)
{
    ck_assert_str_eq(http_url_text("https://me:hush@a.example/x@y\x1b?sig=1").s,
                     "https://a.example/x@y_");
}
END_TEST

UNIT_MAIN("agent/swarm-image/registry/http",
          an_endpoint_is_its_scheme_host_and_port_however_they_are_written,
          a_url_in_a_message_has_no_secret_and_no_control_character)
