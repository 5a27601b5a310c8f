/* plan.c - see plan.h. */
#include "cli/migrate/plan.h"

#include "cli/base/app.h"
#include "cli/migrate/host/rehearsal.h"
#include "cli/migrate/import/findings.h"
#include "cli/migrate/import/image_pins.h"
#include "cli/migrate/waiting.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define COPY_BYTES_PER_S 100000000 /* a modest disk */
#define OWN_S            10

static void add(json_t *findings, const char *kind, json_t *text)
{
    json_array_append_new(findings, json_pack("{ss so}", "Kind", kind, "Text", text));
}

static void check_ports(const struct migration *m, const json_t *service, json_t *findings)
{
    size_t i, k;
    json_t *port, *host;
    json_array_foreach(spec_get(service, "Endpoint.Ports"), i, port) {
        CLEANUP(freep)
        char *key =
            xasprintf("%lld/%s", spec_number(port, "PublishedPort"), spec_text(port, "Protocol"));
        json_array_foreach(json_get(m->move, "Hosts"), k, host) {
            const char *program = spec_text(json_get(hosts_answer(m, host), "Listeners"), key);
            if (program[0] != '\0' && !spec_says(port, "PublishMode", "host"))
                findings_add(findings, "blocks",
                             "%s: %s listens on %s, which service %s publishes; stop that program, "
                             "or bind it to loopback",
                             spec_text(host, "Name"), program, key,
                             spec_text(service, "Spec.Name"));
        }
    }
}

/* Notes the pins in the move's inventory, which the cut-over and the way back read. */
static void pin_images(const struct migration *m, const json_t *services, json_t *findings)
{
    CLEANUP(json_decrefp) json_t *rows = json_array();
    size_t i;
    json_t *object;
    json_array_foreach(json_get(m->move, "Hosts"), i, object)
        json_array_extend(rows, json_get(hosts_answer(m, object), "TaskImages"));
    json_array_foreach(services, i, object)
        image_pins_choose(object, rows, findings);
}

static void check_swarm(const struct migration *m, json_t *findings)
{
    CLEANUP(waiting_endp)
    struct waiting *w = waiting_begin(m->app->err, "rehearsing the creation of the swarm");
    const json_t *swarm = json_get(m->move, "Swarm"), *services = json_get(swarm, "Services");
    findings_of_swarm(swarm, findings);
    for (size_t i = 0; i < json_array_size(services); i++)
        check_ports(m, json_array_get(services, i), findings);
    rehearsal_of_swarm(json_get(m->journal, "Swarmd"), swarm, findings);
    pin_images(m, services, findings);
}

static void add_findings_of_swarm(struct migration *m, json_t *findings)
{
    CLEANUP(json_decrefp) json_t *vault = NULL;
    struct err e = {0};
    check_swarm(m, findings);
    if (hosts_open_vault(m, &vault, &e) < 0)
        add(findings, "blocks", json_sprintf("Docker's secrets cannot be read: %s", e.msg));
    if (m->unlock_key[0] != '\0')
        add(findings, "differs",
            json_string("autolock: the swarm gets a new unlock key. Keep Docker's too, from "
                        "`docker swarm unlock-key`: a rollback needs it"));
}

static void add_findings_of_host(const json_t *host, const json_t *answer, json_t *findings)
{
    const char *name = spec_text(host, "Name");
    const json_t *own = json_get(answer, "Findings");
    if (!spec_says(answer, "NodeID", spec_text(host, "ID")))
        add(findings, "blocks",
            json_sprintf("%s: the host at %s is another node, or is %s from an earlier migration",
                         name, spec_text(host, "Address"), spec_text(answer, "Phase")));
    else if (!spec_says(answer, "Release", SWARM_VERSION))
        add(findings, "blocks",
            json_sprintf("%s: it was prepared by the release %s, and this is " SWARM_VERSION
                         ": install one release on all hosts; there, end the process that listens "
                         "on 2378/tcp, and run `swarm migrate prepare`",
                         name, spec_text(answer, "Release")));
    for (size_t i = 0; i < json_array_size(own); i++)
        add(findings, spec_text(json_array_get(own, i), "Kind"),
            json_sprintf("%s: %s", name, spec_text(json_array_get(own, i), "Text")));
    CLEANUP(freep) char *needed = units_size_text(spec_number(answer, "NeededBytes"));
    CLEANUP(freep) char *free_space = units_size_text(spec_number(answer, "FreeBytes"));
    add(findings, "disk",
        json_sprintf("%s: %s more is needed, %s is free", name, needed, free_space));
}

static size_t print_kind(const struct migration *m, const json_t *findings, const char *kind,
                         const char *heading)
{
    size_t n = 0;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        if (!spec_says(json_array_get(findings, i), "Kind", kind))
            continue;
        if (n++ == 0)
            hosts_say(m, "%s:", heading);
        hosts_say(m, "  %s", spec_text(json_array_get(findings, i), "Text"));
    }
    return n;
}

static int check_nothing_blocks(const struct migration *m, const json_t *findings, struct err *e)
{
    (void)print_kind(m, findings, "fails",
                     "What keeps restarting under Docker, and moves without a check");
    if (print_kind(m, findings, "blocks", "What cannot move") == 0)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "Docker serves as before: settle what cannot move, and run this again");
}

int plan_show(struct migration *m, struct err *e)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    const json_t *hosts = json_get(m->move, "Hosts");
    long long changed_bytes = 0;
    if (json_get(m->move, "Swarm") != NULL)
        add_findings_of_swarm(m, findings);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i), *answer = hosts_answer(m, host);
        if (answer == NULL) {
            add(findings, "unseen", json_string(spec_text(host, "Name")));
            continue;
        }
        add_findings_of_host(host, answer, findings);
        if (spec_number(answer, "ChangedBytes") > changed_bytes)
            changed_bytes = spec_number(answer, "ChangedBytes");
    }
    (void)print_kind(m, findings, "moves", "What moves");
    (void)print_kind(m, findings, "differs", "What behaves differently");
    (void)print_kind(m, findings, "disk", "Disk");
    (void)print_kind(m, findings, "unseen", "Hosts that this plan does not cover yet");
    CLEANUP(freep) char *changed = units_size_text(changed_bytes);
    hosts_say(m,
              "Downtime:\n  the applications' own stop and start, and about %lld s at most; on "
              "one host, up to %s of volumes is not copied yet or has changed since",
              OWN_S + changed_bytes / COPY_BYTES_PER_S, changed);
    return check_nothing_blocks(m, findings, e);
}

int plan_check(const struct migration *m, struct err *e)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    const json_t *hosts = json_get(m->move, "Hosts");
    check_swarm(m, findings);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i), *answer = hosts_answer(m, host);
        if (answer != NULL)
            add_findings_of_host(host, answer, findings);
        else
            add(findings, "blocks",
                json_sprintf("%s has just joined: prepare it", spec_text(host, "Name")));
    }
    return check_nothing_blocks(m, findings, e);
}
