/* published.c - see published.h. */
#include "cli/service/published.h"

#include <errno.h>
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/spec/edit/spec.h"
#include "cli/spec/ports.h"
#include "cli/terminal/terminal.h"
#include "common/ip.h"
#include "common/json.h"
#include "common/mem.h"

/* Docker shows 0.0.0.0 for some managers. */
static bool find_address(const json_t *node, struct ip *ret)
{
    char host[HOST_BYTES];
    uint16_t port;
    if (!spec_says(node, "Status.State", "ready"))
        return false;
    if (ip_parse(spec_text(node, "Status.Addr"), ret) && !ip_is_unspecified(*ret))
        return true;
    return host_port_parse(spec_text(node, "ManagerStatus.Addr"), 1, host, &port, NULL) == 0 &&
           ip_parse(host, ret) && !ip_is_unspecified(*ret);
}

static void add_address(json_t *entry, const json_t *node, long long port,
                        const struct cidr *listen)
{
    struct ip ip;
    if (port <= 0 || port > UINT16_MAX || !find_address(node, &ip) ||
        (listen != NULL && !cidr_contains(*listen, ip)))
        return;
    long long count = spec_number(entry, "Count") + 1;
    json_object_set_new(entry, "Count", json_integer(count));
    if (count > PUBLISHED_ADDRESSES_MAX)
        return;
    CLEANUP(freep) char *text = host_port_text(ip_text(ip).s, (uint16_t)port);
    json_array_append_new(json_get(entry, "Addresses"), json_string(text));
}

/* With mode=host each task has bound a port of its own, perhaps a random one. */
static long long bound_port(const json_t *task, const json_t *port)
{
    long long asked = spec_number(port, "PublishedPort");
    size_t i;
    json_t *bound;
    json_array_foreach(spec_get(task, "Status.PortStatus.Ports"), i, bound)
        if (spec_number(bound, "TargetPort") == spec_number(port, "TargetPort") &&
            spec_says(bound, "Protocol", spec_text(port, "Protocol")) &&
            (asked == 0 || asked == spec_number(bound, "PublishedPort")))
            return spec_number(bound, "PublishedPort");
    return 0;
}

/* `running` has the running tasks of each node under its ID. */
static json_t *entry_of(const json_t *service, const json_t *port, const json_t *running,
                        const json_t *nodes)
{
    bool is_host = spec_says(port, "PublishMode", "host");
    json_t *entry =
        json_pack("{sI ss ss si s[]}", "TargetPort", (json_int_t)spec_number(port, "TargetPort"),
                  "Protocol", spec_text(port, "Protocol"), "PublishMode",
                  is_host ? "host" : "ingress", "Count", 0, "Addresses");
    struct cidr network;
    const struct cidr *listen =
        ports_find_listen(spec_get(service, "Spec.Labels"), port, &network) ? &network : NULL;
    size_t i, k;
    json_t *node, *task;
    json_array_foreach((json_t *)nodes, i, node) {
        if (is_host) {
            json_array_foreach(json_object_get(running, spec_text(node, "ID")), k, task)
                add_address(entry, node, bound_port(task, port), listen);
        } else if (!spec_says(node, "Spec.Availability", "drain")) { /* it may be about to go */
            add_address(entry, node, spec_number(port, "PublishedPort"), listen);
        }
    }
    return entry;
}

static json_t *running_by_node(const json_t *tasks)
{
    json_t *running = json_object(), *task;
    size_t i;
    json_array_foreach((json_t *)tasks, i, task) {
        const char *node = spec_text(task, "NodeID");
        if (!spec_says(task, "Status.State", "running") ||
            !spec_says(task, "DesiredState", "running"))
            continue;
        if (json_object_get(running, node) == NULL)
            json_object_set_new(running, node, json_array());
        json_array_append(json_object_get(running, node), task);
    }
    return running;
}

json_t *published_find(const json_t *service, const json_t *tasks, const json_t *nodes)
{
    const json_t *ports = spec_get(service, "Endpoint.Ports");
    json_t *published = json_array(), *port;
    if (json_array_size(ports) == 0)
        return published;
    CLEANUP(json_decrefp) json_t *running = running_by_node(tasks);
    CLEANUP(json_decrefp)
    json_t *in_order = format_sorted_by(nodes, "Description.Hostname", strverscmp);
    size_t i;
    json_array_foreach((json_t *)ports, i, port) {
        CLEANUP(json_decrefp) json_t *entry = entry_of(service, port, running, in_order);
        if (json_object_size(running) > 0 && spec_number(entry, "Count") > 0)
            json_array_append(published, entry);
    }
    return published;
}

/* Only where the container's port says so: terminals make a link of it. */
static const char *scheme_of(const json_t *entry)
{
    long long port = spec_number(entry, "TargetPort");
    if (!spec_says(entry, "Protocol", "tcp"))
        return "";
    return port == 80 || port == 8000 || port == 8080 ? "http://"
           : port == 443 || port == 8443              ? "https://"
                                                      : "";
}

/* What is known of an address. */
enum reach { REACH_NOT_TRIED, REACH_ANSWERS, REACH_REFUSED, REACH_NONE, REACHES };

static enum reach reach_of(const json_t *entry, size_t index)
{
    const json_t *error = json_array_get(json_get(entry, "Errnos"), index);
    return error == NULL                               ? REACH_NOT_TRIED
           : json_integer_value(error) == 0            ? REACH_ANSWERS
           : json_integer_value(error) == ECONNREFUSED ? REACH_REFUSED
                                                       : REACH_NONE;
}

/* The line of the addresses with `reach`, if there are any. */
static void print_addresses(FILE *f, const char *subject, const json_t *entry, enum reach reach)
{
    CLEANUP(buf_done) struct buf line = {0};
    const json_t *addresses = json_get(entry, "Addresses");
    const long long more = spec_number(entry, "Count") - (long long)json_array_size(addresses);
    size_t n = 0;
    buf_addf(&line, "%s %s at", subject, reach == REACH_ANSWERS ? "answers" : "is published");
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        if (reach_of(entry, i) != reach)
            continue;
        buf_addf(&line, " %s%s", scheme_of(entry), json_string_value(json_array_get(addresses, i)));
        n++;
    }
    if (n == 0)
        return;
    if (more > 0 && reach_of(entry, 0) == reach)
        buf_addf(&line, reach == REACH_NOT_TRIED ? " and %lld more" : " (%lld more were not tried)",
                 more);
    if (!spec_says(entry, "Protocol", "tcp"))
        buf_addf(&line, " (%s)", spec_text(entry, "Protocol"));
    if (reach == REACH_REFUSED)
        buf_addf(&line,
                 " but refuses connections: check that it has started, listens on "
                 "0.0.0.0:%lld in its container, and allows this machine",
                 spec_number(entry, "TargetPort"));
    if (reach == REACH_NONE)
        buf_adds(&line, " but does not answer this machine: check the IP route and the firewalls");
    CLEANUP(freep) char *text = app_escaped(buf_str(&line));
    terminal_print_wrapped(f, "", "  ", text);
}

void published_print(FILE *f, const char *service_name, const json_t *published)
{
    size_t n = json_array_size(published);
    for (size_t i = 0; i < n && i < PUBLISHED_PORTS_SHOWN; i++) {
        const json_t *entry = json_array_get(published, i);
        CLEANUP(freep)
        char *port = xasprintf("port %lld of %s", spec_number(entry, "TargetPort"), service_name);
        for (enum reach reach = 0; reach < REACHES; reach++)
            print_addresses(f, n > 1 ? port : service_name, entry, reach);
    }
    if (n > PUBLISHED_PORTS_SHOWN)
        (void)fprintf(f, "and at %zu more ports\n", n - PUBLISHED_PORTS_SHOWN);
}
