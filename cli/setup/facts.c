/* facts.c - see facts.h. */
#include "cli/setup/facts.h"

#include <stdio.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"

static void add_node(struct facts *f, const char *text)
{
    struct swarm_node n = {0};
    char role[16], state[16], address[64];
    if (sscanf(text, "%63s %15s %15s %63s %255s", n.id, role, state, address, n.hostname) < 3)
        return;
    (void)ip_parse(address, &n.address); /* a node that has never connected has none */
    n.is_manager = strcmp(role, "manager") == 0;
    n.is_ready = strcmp(state, "ready") == 0;
    f->nodes = xreallocarray(f->nodes, f->n_nodes + 1, sizeof(n));
    f->nodes[f->n_nodes++] = n;
}

static void add_line(struct facts *f, const char *key, char *value)
{
    if (strcmp(key, "node") == 0) {
        add_node(f, value);
    } else if (strcmp(key, "address") == 0) {
        if (f->n_addresses < FACTS_ADDRESSES_MAX && ip_parse(value, &f->addresses[f->n_addresses]))
            f->n_addresses++;
    } else if (strcmp(key, "probe") == 0) {
        json_object_set_new(f->probes, value, json_true());
    } else if (strcmp(key, "key") == 0) {
        const char *address = strsep(&value, " ");
        json_object_set_new(f->keys, address, json_string(value));
    } else {
        for (size_t n = strlen(value); n > 0 && value[n - 1] == ' '; n--)
            value[n - 1] = '\0';
        json_object_set_new(f->said, key, json_string(value));
    }
}

void facts_read(struct facts *f, const char *text)
{
    CLEANUP(freep) char *copy = xstrdup(text);
    if (f->said == NULL) {
        f->said = json_object();
        f->keys = json_object();
        f->probes = json_object();
    }
    for (char *rest = copy; rest != NULL;) {
        char *value = strsep(&rest, "\n");
        const char *key = strsep(&value, "=");
        if (value != NULL)
            add_line(f, key, value);
    }
    f->hostname = json_str(f->said, "hostname");
    f->kernel = json_str(f->said, "kernel");
    f->architecture = json_str(f->said, "architecture");
    f->firewall = json_str(f->said, "firewall");
    f->missing_helpers = json_str(f->said, "missing_helpers");
    f->taken_ports = json_str(f->said, "taken_ports");
    f->taken_web_ports = json_str(f->said, "taken_web_ports");
    f->user_to_add = json_str(f->said, "user_to_add");
    f->state = json_str(f->said, "state");
    f->node_id = json_str(f->said, "node_id");
    f->free_mib = strtol(json_str(f->said, "free_mib"), NULL, 10);
    f->ssh_port = strtol(json_str(f->said, "ssh_port"), NULL, 10);
    f->has_systemd = json_get(f->said, "has_systemd") != NULL;
    f->takes_package = json_get(f->said, "takes_package") != NULL;
    f->has_swarmd = json_get(f->said, "has_swarmd") != NULL;
    f->is_half_installed = json_get(f->said, "is_half_installed") != NULL;
    f->is_encrypted = json_get(f->said, "is_encrypted") != NULL;
    f->lacks_wireguard = json_get(f->said, "lacks_wireguard") != NULL;
    f->has_own_ports = json_get(f->said, "has_own_ports") != NULL;
    f->has_docker = json_get(f->said, "has_docker") != NULL;
    f->docker_isolates = json_get(f->said, "docker_isolates") != NULL;
    (void)ip_parse(json_str(f->said, "node_address"), &f->node_address); /* none outside a swarm */
}

void facts_done(struct facts *f)
{
    free(f->failure);
    free(f->nodes);
    json_decref(f->keys);
    json_decref(f->probes);
    json_decref(f->said);
}

static __attribute__((format(printf, 2, 3))) bool reports(const struct facts *f, const char *format,
                                                          ...)
{
    va_list ap;
    va_start(ap, format);
    CLEANUP(freep) char *line = xvasprintf(format, ap);
    va_end(ap);
    return json_object_get(f->probes, line) != NULL;
}

bool facts_has_probed(const struct facts *f)
{
    return reports(f, "watched") && reports(f, "has sent");
}

enum path facts_path(const struct facts *from, const struct facts *to, struct ip ip, int port)
{
    CLEANUP(freep)
    char *target =
        port != 0 ? xasprintf("%s %d ", ip_text(ip).s, port) : xasprintf("%s ", ip_text(ip).s);
    /* A firewall that keeps no state may pass a SYN, and drop its answer. */
    const bool is_tcp = port == 2377 || port == 7946;
    const bool is_unanswered = is_tcp && !reports(from, "answered %s %d", ip_text(ip).s, port);
    enum path best = PATH_NOT_SENT;
    const char *line;
    json_t *unused;
    json_object_foreach(from->probes, line, unused) {
        const char *sent = after_prefix(line, "sent ");
        if (!starts_with(sent ?: after_prefix(line, "wrote ") ?: "", target))
            continue;
        const char *id = strrchr(line, ' ') + 1;
        enum path path = reports(to, "arrived %s", id) ? PATH_BLOCKED
                         : sent != NULL                ? PATH_LOST
                                                       : PATH_NOT_SENT;
        if (reports(to, "received %s", id))
            path = is_unanswered ? PATH_LOST : PATH_OPEN;
        best = path > best ? path : best;
    }
    return best;
}
