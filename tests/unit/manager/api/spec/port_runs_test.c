/* port_runs_test.c - ranges of ports are stored folded, and come back as they were sent. */
#include "manager/api/spec/port_runs.h"

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/spec/spec.h"
#include "tests/lib/unit.h"

static void add_range(json_t *ports, const char *protocol, int first, int n)
{
    for (int port = first; port < first + n; port++)
        json_array_append_new(ports,
                              json_pack("{ss si si ss}", "Protocol", protocol, "TargetPort", port,
                                        "PublishedPort", port + 1, "PublishMode", "ingress"));
}

static json_t *spec_with(json_t *ports)
{
    return json_pack("{ss s{s{ss}} s{sO}}", "Name", "pbx", "TaskTemplate", "ContainerSpec", "Image",
                     "pbx", "EndpointSpec", "Ports", ports);
}

START_TEST(a_wide_range_is_stored_small_and_shown_whole)
{
    CLEANUP(json_decrefp) json_t *ports = json_array();
    add_range(ports, "tcp", 5060, 1);
    add_range(ports, "tcp", 17000, 2);
    add_range(ports, "udp", 10000, 7000);
    CLEANUP(json_decrefp) json_t *shuffled = json_array();
    for (size_t i = 0; i < 7003; i++)
        json_array_append(shuffled, json_array_get(ports, i * 101 % 7003));
    CLEANUP(json_decrefp) json_t *sent = spec_with(shuffled);
    ServiceSpec *spec = NULL;
    struct err e = {0};
    ck_assert_msg(spec_read(sent, &spec, &e) == 0, "%s", e.msg);

    ck_assert_uint_eq(spec->n_ports, 7003);
    ck_assert_uint_lt(strlen(spec->json), 500);
    CLEANUP(json_decrefp) json_t *shown = spec_json(spec, false);
    ck_assert(json_equal(json_get(json_get(shown, "EndpointSpec"), "Ports"), ports));
    service_spec__free_unpacked(spec, NULL);
}
END_TEST

START_TEST(what_older_managers_took_is_not_folded)
{
    CLEANUP(json_decrefp) json_t *ports = json_array();
    add_range(ports, "udp", 10000, 100);
    CLEANUP(json_decrefp) json_t *sent = spec_with(ports);
    CLEANUP(freep) char *text = port_runs_text(sent, (size_t)SPEC_BODY_BYTES);
    CLEANUP(json_decrefp) json_t *stored = json_parse(text, strlen(text), NULL);
    ck_assert(json_equal(stored, sent));
}
END_TEST

START_TEST(numbers_that_a_client_has_put_in_are_not_unfolded_without_end)
{
    CLEANUP(json_decrefp)
    json_t *j = json_pack("{s[i {si} i i]}", "Ports", 5, "TargetPort", 1, 1000000, -1);
    ck_assert(!port_runs_unfold(&j));
    ck_assert_uint_eq(json_array_size(json_get(j, "Ports")), 4);
}
END_TEST

UNIT_MAIN("manager/api/spec/port_runs", a_wide_range_is_stored_small_and_shown_whole,
          what_older_managers_took_is_not_folded,
          numbers_that_a_client_has_put_in_are_not_unfolded_without_end)
