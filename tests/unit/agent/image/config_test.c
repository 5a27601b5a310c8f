/* config_test.c - what an image says of itself. */
#include "agent/image/config.h"

#include <string.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(an_odd_moment_of_making_costs_no_image)
{
    static const struct {
        const char *created;
        int64_t ns;
    } cases[] = {{"1970-01-01T00:00:02Z", 2000000000},
                 {"0001-01-01T00:00:00Z", 0}, /* Go's zero time: distroless images carry it */
                 {"yesterday", 0},
                 {"", 0}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(image_config_freep) struct image_config *c = NULL;
        CLEANUP(freep)
        char *text =
            xasprintf("{\"created\":\"%s\",\"rootfs\":{\"type\":\"layers\"}}", cases[i].created);
        struct err e = {0};
        ck_assert_msg(image_config_parse(&c, text, strlen(text), &e) == 0, "%s", e.msg);
        ck_assert_int_eq(c->created_ns, cases[i].ns);
        ck_assert_str_eq(c->created, cases[i].created);
    }
}
END_TEST

static struct image_config *given_config(const char *members)
{
    struct image_config *c = NULL;
    struct err e = {0};
    CLEANUP(freep)
    char *text = xasprintf("{\"config\":{%s},\"rootfs\":{\"type\":\"layers\"}}", members);
    ck_assert_msg(image_config_parse(&c, text, strlen(text), &e) == 0, "%s", e.msg);
    return c;
}

static void then_list(char *const *v, const char *expected)
{
    CLEANUP(buf_done) struct buf all = {0};
    for (; *v != NULL; v++)
        buf_addf(&all, "[%s]", *v);
    ck_assert_str_eq(buf_str(&all), expected);
}

START_TEST(odd_settings_are_read_as_docker_reads_them)
{
    CLEANUP(image_config_freep)
    struct image_config *c = given_config(
        "\"Volumes\":{\"data\":{},\"/data/\":null,\"\":{}},\"Labels\":{\"a\":null,\"b\":\"1\"},"
        "\"ExposedPorts\":{\"80/TCP\":{},\"80/tcp\":{},\"53/Udp\":{},\"81/\":{},\"82\":{},"
        "\"$PORT/tcp\":{},\"1/icmp\":{}},\"Entrypoint\":\"/a b\",\"Cmd\":[\"x\",null],"
        "\"Healthcheck\":{\"Retries\":-1}");
    then_list(c->volumes, "[/data]");
    then_list(c->labels, "[a=][b=1]");
    then_list(c->exposed_ports, "[80/tcp][53/udp][81/tcp][82]");
    then_list(c->entrypoint, "[/a b]");
    then_list(c->cmd, "[x][]");
    ck_assert_int_eq(c->healthcheck.retries, 0);
}
END_TEST

START_TEST(json_that_go_reads_is_read)
{
    CLEANUP(image_config_freep)
    struct image_config *c =
        given_config("\"User\":\"a\",\"User\":\"b\",\"Cmd\":[\"\xe9\",\"\\u0000\",\"\\ud83d!\","
                     "\"\\ud83d\\ude00\",\"\\\\u0000\"]");
    ck_assert_str_eq(c->user, "b");
    then_list(c->cmd, "[\uFFFD][\uFFFD][\uFFFD!][\U0001F600][\\u0000]");
}
END_TEST

START_TEST(a_wide_range_of_exposed_ports_is_kept)
{
    CLEANUP(buf_done) struct buf ports = {0};
    buf_adds(&ports, "\"ExposedPorts\":{");
    for (int port = 10000; port < 20000; port++)
        buf_addf(&ports, "\"%d/udp\":{}%c", port, port < 19999 ? ',' : '}');
    CLEANUP(image_config_freep) struct image_config *c = given_config(buf_str(&ports));
    ck_assert_uint_eq(strv_len(c->exposed_ports), 10000);
}
END_TEST

UNIT_MAIN("agent/image/config", an_odd_moment_of_making_costs_no_image,
          odd_settings_are_read_as_docker_reads_them, json_that_go_reads_is_read,
          a_wide_range_of_exposed_ports_is_kept)
