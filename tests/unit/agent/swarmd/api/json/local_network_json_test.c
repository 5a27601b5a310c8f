/* local_network_json_test.c - a network of this host, from a client's words and back. */
#include "agent/swarmd/api/json/local_network_json.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"
#include "tests/lib/unit.h"

/* With ' for ". */
static json_t *parse(const char *text)
{
    CLEANUP(freep) char *s = xstrdup(text);
    for (char *c = s; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    json_t *j = json_parse(s, strlen(s), NULL);
    ck_assert_ptr_nonnull(j);
    return j;
}

START_TEST(without_a_driver_it_is_this_hosts_unless_only_the_swarm_could_have_it)
{
    static const struct {
        const char *body;
        bool is_local;
    } cases[] = {{"{}", true},
                 {"{'driver':'bridge'}", true},
                 {"{'Driver':'overlay'}", false},
                 {"{'Driver':'bridge','Scope':'swarm'}", false},
                 {"{'Ingress':true}", false}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(json_decrefp) json_t *j = parse(cases[i].body);
        ck_assert_msg(local_network_json_is_asked(j) == cases[i].is_local, "%s", cases[i].body);
    }
}
END_TEST

START_TEST(what_cannot_be_is_refused)
{
    static const struct {
        const char *body;
        int rv;
    } cases[] = {
        {"{}", ERR_INVALID},
        {"{'Name':'a/b'}", ERR_INVALID},
        {"{'Name':'a\\nb'}", ERR_INVALID},
        {"{'Name':'container:a'}", ERR_INVALID},
        {"{'Name':'host'}", ERR_DENIED},
        {"{'Name':'n','Driver':7}", ERR_INVALID},
        {"{'Name':'n','Labels':{'a':1}}", ERR_INVALID},
        {"{'Name':'n','IPAM':{'Config':[7]}}", ERR_INVALID},
        {"{'Name':'n','IPAM':{'Config':[{'Subnet':'10.0.0.0/32'}]}}", ERR_INVALID},
        {"{'Name':'n','ConfigFrom':{'Network':'m'},'Options':{'a':'b'}}", ERR_DENIED},
        {"{'Name':'n','ConfigOnly':true,'Internal':true}", ERR_DENIED},
        {"{'Name':'n','Driver':'macvlan','Options':{'parent':'lo'}}", ERR_INVALID},
        {"{'Name':'n','Driver':'macvlan','Options':{'macvlan_mode':'l2'}}", ERR_INVALID},
        {"{'Name':'n','Options':{'com.docker.network.driver.mtu':'9'}}", ERR_INVALID},
        {"{'Name':'n','Options':{'com.docker.network.bridge.enable_icc':'maybe'}}", ERR_INVALID},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(json_decrefp) json_t *j = parse(cases[i].body);
        CLEANUP(buf_done) struct buf warning = {0};
        LocalNetwork *n = NULL;
        struct err e;
        ck_assert_msg(local_network_json_read(j, &n, &warning, &e) == cases[i].rv, "%s",
                      cases[i].body);
    }
}
END_TEST

START_TEST(it_is_shown_as_it_was_asked_for)
{
    CLEANUP(json_decrefp)
    json_t *j =
        parse("{'Name':'n','Internal':true,'Labels':{'a':'b'},'Options':{'x':'y'},'IPAM':{'Config':"
              "[{'Subnet':'10.5.0.0/24','Gateway':'10.5.0.9','IPRange':'10.5.0.0/25'}]}}");
    CLEANUP(buf_done) struct buf warning = {0};
    LocalNetwork *n = NULL;
    struct err e;
    ck_assert_int_eq(local_network_json_read(j, &n, &warning, &e), 0);
    ck_assert_str_eq(buf_str(&warning), "these options have no effect: x");
    CLEANUP(json_decrefp) json_t *shown = local_network_json(n);
    static const char *const same[] = {"Name", "Internal", "Labels", "Options"};
    for (size_t i = 0; i < ARRAY_SIZE(same); i++)
        ck_assert_msg(json_equal(json_get(j, same[i]), json_get(shown, same[i])), "%s", same[i]);
    ck_assert(json_equal(json_get(json_get(j, "IPAM"), "Config"),
                         json_get(json_get(shown, "IPAM"), "Config")));
    ck_assert(json_is_null(json_object_get(json_get(shown, "IPAM"), "Options")));
    message_wipe_free(n);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/local_network_json",
          without_a_driver_it_is_this_hosts_unless_only_the_swarm_could_have_it,
          what_cannot_be_is_refused, it_is_shown_as_it_was_asked_for)
