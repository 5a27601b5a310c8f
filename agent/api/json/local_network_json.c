/* local_network_json.c - see local_network_json.h. */
#include "agent/api/json/local_network_json.h"

#include <ctype.h>
#include <string.h>

#include "agent/api/json/host_config.h"
#include "agent/api/json/network_json.h"
#include "agent/container/spec/local_id.h"
#include "common/api/field_effect.h"
#include "common/api/fields.h"
#include "common/clock.h"
#include "common/json.h"
#include "proto/dns_name.h"
#include "proto/message.h"
#include "proto/network/network_address.h"
#include "proto/network/network_ipam.h"
#include "proto/spec/spec_json.h"

#define BRIDGE_OPTION "com.docker.network.bridge."

/* ---------------------------------------------------------------- what is asked for */

static bool says(const json_t *body, const char *key, const char *word)
{
    const char *text = json_string_value(json_get(body, key));
    return text == NULL || text[0] == '\0' || strcmp(text, word) == 0;
}

bool local_network_json_is_asked(const json_t *body)
{
    return says(body, "Driver", "bridge") && says(body, "Scope", "local") &&
           !json_is_true(json_get(body, "Ingress"));
}

static int check_name(const char *name, struct err *e)
{
    size_t i = network_json_find(name);
    bool is_name = isalnum((unsigned char)name[0]) && strlen(name) <= DNS_NAME_CHARS_MAX;
    for (const char *c = name; *c != '\0'; c++)
        is_name = is_name && (isalnum((unsigned char)*c) || strchr("_.-", *c) != NULL);
    if (!is_name)
        return err_set(e, ERR_INVALID,
                       "invalid network name \"%.100s\": only [a-zA-Z0-9][a-zA-Z0-9_.-] are "
                       "allowed, at most %d of them",
                       name, DNS_NAME_CHARS_MAX);
    if (strcmp(name, "default") == 0 || (i < NETWORK_JSON_COUNT && network_json_is_named(i, name)))
        return err_set(e, ERR_DENIED, "%s is a pre-defined network and cannot be created", name);
    return 0;
}

static int read_option(const KeyValue *o, Network *n, struct buf *warning, struct err *e)
{
    static const struct {
        const char *key, *as_it_is, *instead;
    } fixed[] = {
        {BRIDGE_OPTION "enable_icc", "true",
         "put containers that must be isolated from each other on separate networks"},
        {BRIDGE_OPTION "enable_ip_masquerade", "true",
         "use --internal for a network without outside access"},
        {BRIDGE_OPTION "host_binding_ipv4", "0.0.0.0",
         "specify the address with each port (-p ADDRESS:80:80)"},
    };
    if (strcmp(o->key, NETWORK_OPTION_MTU) == 0)
        return network_ipam_read_mtu(o->value, n->ipv6_base.len > 0, n, e);
    for (size_t i = 0; i < ARRAY_SIZE(fixed); i++)
        if (strcmp(o->key, fixed[i].key) == 0)
            return strcmp(o->value, fixed[i].as_it_is) == 0
                       ? 0
                       : err_set(e, ERR_UNIMPLEMENTED, "option %s=%.60s is not supported: %s",
                                 o->key, o->value, fixed[i].instead);
    buf_addf(warning, "%s%s", warning->len > 0 ? ", " : "these options have no effect: ", o->key);
    return 0;
}

/* A unique local one: RFC 4193, 3.2. */
static void choose_ipv6(Network *n, uint64_t chance)
{
    uint8_t base[16] = {0xfd};
    memcpy(base + 1, &chance, 5);
    n->ipv6_base = (ProtobufCBinaryData){sizeof(base), xmemdup(base, sizeof(base))};
    n->ipv6_prefix = 64;
}

static int read_all(const json_t *j, uint64_t chance, LocalNetwork *o, struct buf *warning,
                    struct err *e)
{
    Network *n = o->network;
    bool has_ipv4 = true, has_ipv6 = false, internal = false, attachable = false;
    if (shape_check(j, network_shape, e) < 0 || field_effect_check(j, network_shape, e) < 0 ||
        spec_text(j, "Name", &o->name, e) < 0 || check_name(o->name, e) < 0 ||
        spec_values(j, "Labels", &o->n_labels, &o->labels, e) < 0 ||
        spec_values(j, "Options", &o->n_options, &o->options, e) < 0 ||
        spec_values(json_get(j, "IPAM"), "Options", &o->n_ipam_options, &o->ipam_options, e) < 0 ||
        json_get_bool(j, "EnableIPv4", &has_ipv4, e) < 0 ||
        json_get_bool(j, "EnableIPv6", &has_ipv6, e) < 0 ||
        json_get_bool(j, "Internal", &internal, e) < 0 ||
        json_get_bool(j, "Attachable", &attachable, e) < 0 || network_ipam_read(j, n, e) < 0)
        return e->code;
    if (!has_ipv4)
        return err_set(e, ERR_UNIMPLEMENTED, "a network without IPv4 is not supported");
    n->internal = internal;
    n->attachable = attachable;
    if (has_ipv6 && n->ipv6_base.len == 0)
        choose_ipv6(n, chance);
    for (size_t i = 0; i < o->n_options; i++)
        if (read_option(o->options[i], n, warning, e) < 0)
            return e->code;
    return 0;
}

int local_network_json_read(const json_t *body, uint64_t chance, LocalNetwork **ret,
                            struct buf *warning, struct err *e)
{
    LocalNetwork *o = SPEC_HEAP(LocalNetwork, local_network);
    o->network = SPEC_HEAP(Network, network);
    *e = (struct err){0};
    if (read_all(body, chance, o, warning, e) < 0) {
        message_wipe_free(o);
        return e->code;
    }
    *ret = o;
    return 0;
}

/* ---------------------------------------------------------------- what is shown */

json_t *local_network_json(const LocalNetwork *o)
{
    const Network *n = o->network;
    return json_pack("{s:s s:s s:s s:s s:s s:b s:b s:{s:s s:o s:o} s:b s:b s:b s:{s:s} s:b s:{} "
                     "s:o s:o}",
                     "Name", o->name, "Id", local_id_shown(o->id).s, "Created",
                     time_rfc3339(o->created_ns).s, "Scope", "local", "Driver", "bridge",
                     "EnableIPv4", !n->ipv6_only, "EnableIPv6", n->ipv6_base.len > 0, "IPAM",
                     "Driver", "default", "Options",
                     host_config_pairs(o->ipam_options, o->n_ipam_options), "Config",
                     network_ipam_config_json(n, "IPRange"), "Internal", n->internal, "Attachable",
                     n->attachable, "Ingress", false, "ConfigFrom", "Network", "", "ConfigOnly",
                     false, "Containers", "Options", host_config_pairs(o->options, o->n_options),
                     "Labels", host_config_pairs(o->labels, o->n_labels));
}

struct candidate {
    const LocalNetwork *network;
    bool is_used;
};

static bool fits(const void *what, const char *key, const char *wanted)
{
    const struct candidate *c = what;
    const LocalNetwork *n = c->network;
    if (strcmp(key, "name") == 0)
        return strstr(n->name, wanted) != NULL;
    if (strcmp(key, "id") == 0)
        return strncmp(local_id_shown(n->id).s, wanted, strlen(wanted)) == 0;
    if (strcmp(key, "label") == 0)
        return filters_is_label(wanted, n->labels, n->n_labels);
    if (strcmp(key, "dangling") == 0)
        return strcmp(wanted, c->is_used ? "false" : "true") == 0;
    if (strcmp(key, "driver") == 0)
        return strcmp(wanted, "bridge") == 0;
    return strcmp(wanted, strcmp(key, "scope") == 0 ? "local" : "custom") == 0; /* or its type */
}

bool local_network_json_matches(const LocalNetwork *n, bool is_used, const struct filters *filters)
{
    return filters_match_all(filters, fits, &(struct candidate){n, is_used});
}
