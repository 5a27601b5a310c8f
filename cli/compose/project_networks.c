/* project_networks.c - a project's networks, and the names that its services have on them. See
 * project.h. */
#include "cli/compose/compose.h"
#include "cli/compose/project.h"
#include "cli/compose/reading.h"
#include "cli/spec/edit/spec.h"
#include "common/ip.h"
#include "common/json.h"
#include "common/mem.h"

#define NODE_SUBNET      "172.17.0.0/16" /* of a node's default bridge, as of Docker's */
#define BRIDGE_OPTION    "com.docker.network.bridge."
#define INTERFACE_OPTION "com.docker.network.endpoint.ifname"

static void add_alias(json_t *service, const char *alias)
{
    json_t *networks = spec_object(service, "networks"), *how;
    const char *key;
    if (!compose_is_name(alias))
        return;
    if (json_object_size(networks) == 0)
        (void)spec_object(networks, "default");
    json_object_foreach(networks, key, how) {
        if (strcmp(key, "none") == 0 || strcmp(key, "host") == 0)
            continue;
        json_t *aliases = spec_array(how, "aliases");
        size_t i = 0;
        while (i < json_array_size(aliases) &&
               strcmp(json_string_value(json_array_get(aliases, i)), alias) != 0)
            i++;
        if (i == json_array_size(aliases))
            json_array_append_new(aliases, json_string(alias));
    }
}

/* project_ports.c decides whether the service may have the host's network. */
static void adapt_mode(const struct adaption *a)
{
    CLEANUP(freep) char *mode = xstrdup(spec_text(a->service, "network_mode"));
    if (strcmp(mode, "none") != 0 && strcmp(mode, "host") != 0)
        return;
    spec_set(a->service, "networks", json_pack("{s{}}", mode));
    json_object_set_new(spec_object(a->compose->model, "networks"), mode,
                        json_pack("{sb}", "external", true));
    spec_remove(a->service, "network_mode");
    spec_remove(a->service, "ports"); /* Docker publishes none in these modes */
}

static void adapt_links(struct adaption *a)
{
    size_t i;
    json_t *link;
    json_array_foreach(json_get(a->service, "links"), i, link) {
        CLEANUP(freep) char *copy = xstrdup(json_string_value(link));
        char *alias = copy;
        const char *other = strsep(&alias, ":");
        json_t *linked = json_object_get(json_get(a->compose->model, "services"), other);
        json_fill(spec_object(a->service, "depends_on"), other, json_object());
        if (linked != NULL && alias != NULL)
            add_alias(linked, alias);
    }
    json_array_foreach(json_get(a->service, "external_links"), i, link) {
        const char *text = json_string_value(link), *alias = strchr(text, ':');
        const size_t n = strcspn(text, ":");
        if (alias != NULL && (strlen(alias + 1) != n || strncmp(text, alias + 1, n) != 0))
            project_refuse(a, "external_links",
                           "a project cannot rename a service outside it: give %.*s the alias %s "
                           "on a network that both are on, and remove the link",
                           (int)n, text, alias + 1);
    }
}

/* Callers, or the program itself, may rely on a fixed address, and each task gets another. */
static void adapt_attachments(struct adaption *a)
{
    static const char *const addresses[] = {"ipv4_address", "ipv6_address", "link_local_ips",
                                            "mac_address"};
    CLEANUP(buf_done) struct buf lines = {0};
    const char *network;
    json_t *how;
    json_object_foreach(json_get(a->service, "networks"), network, how) {
        const size_t before = lines.len;
        if (spec_text(how, "interface_name")[0] != '\0')
            json_object_set(spec_object(how, "driver_opts"), INTERFACE_OPTION,
                            json_get(how, "interface_name"));
        for (size_t i = 0; i < ARRAY_SIZE(addresses); i++) {
            if (json_get(how, addresses[i]) == NULL || spec_says(how, addresses[i], ""))
                continue;
            CLEANUP(freep) char *key = xasprintf("networks.%s.%s", network, addresses[i]);
            project_refuse(a, key, "the swarm assigns the addresses: call the service as %s",
                           a->name);
            if (lines.len == before)
                buf_addf(&lines, "      \"%s\":\n", network);
            buf_addf(&lines, "        %s: !reset null\n", addresses[i]);
        }
    }
    if (lines.len > 0)
        buf_addf(&a->lines, "    networks:\n%s", buf_str(&lines));
}

void project_adapt_names(struct adaption *a)
{
    adapt_mode(a);
    adapt_attachments(a);
    add_alias(a->service, spec_text(a->service, "container_name"));
    add_alias(a->service, spec_text(a->service, "hostname"));
    adapt_links(a);
}

bool project_is_internal(const struct adaption *a)
{
    const json_t *declared = json_get(a->compose->model, "networks");
    const char *key;
    json_t *networks = json_get(a->service, "networks"), *unused;
    json_object_foreach(networks, key, unused)
        if (!json_is_true(json_get(json_object_get(declared, key), "internal")))
            return false;
    return json_object_size(networks) > 0 || json_is_true(spec_get(declared, "default.internal"));
}

/* Says what to do instead of an option that limits a bridge's traffic; NULL for any other. */
static const char *replacement_of(const char *option, const char *value)
{
    bool is_on = true;
    (void)reading_bool(value, &is_on, NULL); /* an address counts as on */
    if (strcmp(option, BRIDGE_OPTION "enable_icc") == 0 && !is_on)
        return "give the services the label swarm.network.allow_from";
    if (strcmp(option, BRIDGE_OPTION "enable_ip_masquerade") == 0 && !is_on)
        return "make the network `internal`";
    if (strcmp(option, BRIDGE_OPTION "host_binding_ipv4") == 0 && strcmp(value, "0.0.0.0") != 0)
        return "write the address into `ports`";
    return NULL;
}

static void refuse_network(struct adaption *a, const char *key, const char *setting,
                           const char *advice)
{
    struct err note = {0};
    (void)err_set(&note, ERR_INVALID, "error: a network that spans the nodes cannot have %s: %s",
                  setting, advice);
    (void)compose_blame(a->compose, "networks", key, NULL, &note);
    json_array_append_new(a->compose->notes, json_string(note.msg));
    a->n_problems++;
}

/* A task reaches the outside through the node's bridge, and could not from the same subnet. */
static void check_subnets(struct adaption *a, const char *key, const json_t *network)
{
    struct cidr of_node, subnet;
    size_t i;
    json_t *pool;
    if (!cidr_parse(NODE_SUBNET, &of_node) || json_is_true(json_get(network, "internal")))
        return;
    json_array_foreach(spec_get(network, "ipam.config"), i, pool)
        if (cidr_parse(spec_text(pool, "subnet"), &subnet) && cidr_overlaps(subnet, of_node))
            refuse_network(a, key, spec_text(pool, "subnet"),
                           "the nodes use " NODE_SUBNET ", so choose another subnet");
}

/* A bridge, which is Compose's default, becomes an overlay network with the same addresses. */
void project_adapt_networks(struct adaption *a)
{
    const char *key, *option;
    json_t *network, *value;
    json_object_foreach(json_get(a->compose->model, "networks"), key, network) {
        if (json_is_false(json_get(network, "enable_ipv4")))
            refuse_network(a, key, "enable_ipv4: false", "remove it");
        json_object_foreach(json_get(network, "driver_opts"), option, value) {
            const char *advice = replacement_of(option, json_string_value(value) ?: "");
            if (advice != NULL)
                refuse_network(a, key, option, advice);
        }
        if (json_get(network, "driver") == NULL || spec_says(network, "driver", "bridge"))
            check_subnets(a, key, network);
        if (!spec_says(network, "driver", "bridge"))
            continue;
        spec_remove(network, "driver");
        spec_remove(network, "driver_opts"); /* the others describe the device on one machine */
    }
}
