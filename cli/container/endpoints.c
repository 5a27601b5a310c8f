/* endpoints.c - see endpoints.h. */
#include "cli/container/endpoints.h"

#include <string.h>

#include "cli/flags/fields.h"
#include "cli/spec/edit/spec.h"
#include "cli/spec/spec_items.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

const struct flag endpoints_create_flags[] = {
    /* clang-format off */
    {"ip", 0, FLAG_TEXT, "string", "IPv4 address on the first network", NULL},
    {"ip6", 0, FLAG_TEXT, "string", "IPv6 address on the first network", NULL},
    {"link", 0, FLAG_LIST, "list", "Link to another container: NAME or NAME:ALIAS", NULL},
    {"link-local-ip", 0, FLAG_LIST, "list", "Link-local IPv4 or IPv6 addresses on the first network", NULL},
    {"mac-address", 0, FLAG_TEXT, "string", "MAC address on the first network", NULL},
    {"net", 0, FLAG_LIST, "network", "Alias of --network", NULL},
    {"network", 0, FLAG_LIST, "network", "Networks: NAME, host, none, container:NAME, or name=,alias=,ip=", NULL},
    {"network-alias", 0, FLAG_LIST, "list", "Aliases of the container on the first network", NULL},
    {0},
    /* clang-format on */
};

const struct flag endpoints_connect_flags[] = {
    {"alias", 0, FLAG_LIST, "list", "Aliases of the container on this network", NULL},
    {"driver-opt", 0, FLAG_LIST, "list", "Network driver options: KEY=VALUE", NULL},
    {"gw-priority", 0, FLAG_TEXT, "int",
     "Gateway priority; the highest provides the default gateway", NULL},
    {"ip", 0, FLAG_TEXT, "string", "IPv4 address of the container", NULL},
    {"ip6", 0, FLAG_TEXT, "string", "IPv6 address of the container", NULL},
    {"link", 0, FLAG_LIST, "list", "Link to another container: NAME or NAME:ALIAS", NULL},
    {"link-local-ip", 0, FLAG_LIST, "list", "Link-local addresses of the container", NULL},
    {0},
};

enum kind { TEXT, ADDRESS, WORDS, PAIRS, NUMBER };

static const struct field {
    const char *key;  /* in the long form */
    const char *flag; /* that says the same */
    const char *path;
    enum kind kind;
} fields[] = {
    /* clang-format off */
    {"alias",       "alias",         "Aliases",                WORDS},
    {"alias",       "network-alias", "Aliases",                WORDS},
    {"ip",          "ip",            "IPAMConfig.IPv4Address", ADDRESS},
    {"ip6",         "ip6",           "IPAMConfig.IPv6Address", ADDRESS},
    {"link-local-ip", "link-local-ip", "IPAMConfig.LinkLocalIPs", WORDS},
    {"mac-address", "mac-address",   "MacAddress",             TEXT},
    {"driver-opt",  "driver-opt",    "DriverOpts",             PAIRS},
    {"gw-priority", "gw-priority",   "GwPriority",             NUMBER},
    /* clang-format on */
};

static int set_field(json_t *endpoint, const struct field *f, const char *value, struct err *e)
{
    CLEANUP(freep) char *address = NULL;
    int64_t n;
    switch (f->kind) {
    case WORDS:
        return item_word.parse(value, spec_array(endpoint, f->path), NULL, e);
    case PAIRS:
        return spec_set_pair(spec_object(endpoint, f->path), value, e);
    case NUMBER:
        if (units_parse_int(value, INT32_MIN, INT32_MAX, &n, e) < 0)
            return ERR_INVALID;
        spec_set(endpoint, f->path, json_integer(n));
        break;
    case ADDRESS:
        if (item_read_address(value, &address, e) < 0)
            return ERR_INVALID;
        spec_set(endpoint, f->path, json_string(address));
        break;
    case TEXT:
        spec_set(endpoint, f->path, json_string(value));
        break;
    }
    return 0;
}

/* The network's name is the member "Name" for a while. */
static int take_field(void *endpoint, const char *key, const char *value, struct err *e)
{
    if (value == NULL)
        return err_set(e, ERR_INVALID, "\"%s\" has no value", key);
    if (strcmp(key, "name") == 0)
        return json_object_set_new(endpoint, "Name", json_string(value));
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
        if (strcmp(fields[i].key, key) == 0)
            return set_field(endpoint, &fields[i], value, e);
    return err_set(
        e, ERR_INVALID,
        "unknown field \"%s\": name, alias, ip, ip6, link-local-ip, mac-address, driver-opt and "
        "gw-priority are allowed",
        key);
}

static int take_flags(json_t *endpoint, const struct opts *o, struct err *e)
{
    for (const struct field *f = fields; f < fields + ARRAY_SIZE(fields); f++) {
        const char *text;
        if (!opts_has_flag(o, f->flag) || !opts_is_set(o, f->flag))
            continue;
        if (spec_get(endpoint, f->path) != NULL)
            return err_set(e, ERR_INVALID,
                           "conflicting options: --%s, and %s= in the first --network", f->flag,
                           f->key);
        for (size_t it = 0; (text = opts_next(o, f->flag, &it)) != NULL;)
            if (set_field(endpoint, f, text, e) < 0)
                return err_wrap(e, "--%s", f->flag);
    }
    return 0;
}

static void take_links(json_t *to, const char *path, const struct opts *o)
{
    const char *text;
    for (size_t it = 0; (text = opts_next(o, "link", &it)) != NULL;)
        json_array_append_new(spec_array(to, path), json_string(text));
}

static bool is_users_own(const char *network)
{
    return strcmp(network, "default") != 0 && strcmp(network, "bridge") != 0 &&
           strcmp(network, "host") != 0 && strcmp(network, "none") != 0 &&
           strncmp(network, "container:", 10) != 0;
}

static int add_network(json_t *all, const char *text, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *endpoint = json_object();
    bool is_long = strchr(text, '=') != NULL;
    if (is_long && fields_parse(text, take_field, endpoint, e) < 0)
        return err_wrap(e, "--network %s", text);
    CLEANUP(freep) char *name = xstrdup(is_long ? spec_text(endpoint, "Name") : text);
    spec_remove(endpoint, "Name");
    if (name[0] == '\0')
        return err_set(e, ERR_INVALID, "--network \"%s\": the network's name is missing", text);
    if (json_object_get(all, name) != NULL)
        return err_set(e, ERR_INVALID, "network \"%s\" is specified multiple times", name);
    const char *first = json_object_iter_key(json_object_iter(all));
    if (first == NULL && take_flags(endpoint, o, e) < 0)
        return ERR_INVALID;
    if (first == NULL && is_users_own(name))
        take_links(endpoint, "Links", o);
    if (first != NULL && is_users_own(first) != is_users_own(name))
        return err_set(e, ERR_INVALID,
                       "conflicting options: --network %s cannot be combined with --network %s",
                       first, name);
    if (!is_users_own(name) && json_get(endpoint, "Aliases") != NULL)
        return err_set(e, ERR_INVALID,
                       "network-scoped aliases are only supported for user-defined networks: name "
                       "one with --network");
    json_object_set(all, name, endpoint);
    return 0;
}

int endpoints_of_create(json_t *body, const struct opts *o, struct err *e)
{
    json_t *all = spec_object(body, "NetworkingConfig.EndpointsConfig");
    const char *text;
    int rv = 0;
    for (size_t it = 0; rv == 0 && (text = opts_next(o, "network", &it)) != NULL;)
        rv = add_network(all, text, o, e);
    for (size_t it = 0; rv == 0 && (text = opts_next(o, "net", &it)) != NULL;)
        rv = add_network(all, text, o, e);
    bool is_named = json_object_size(all) > 0;
    if (rv == 0 && !is_named)
        rv = add_network(all, "default", o, e);
    if (rv < 0)
        return rv;
    take_links(body, "HostConfig.Links", o);
    void *first = json_object_iter(all); /* members keep their order */
    spec_set(body, "HostConfig.NetworkMode", json_string(json_object_iter_key(first)));
    if (is_named && json_object_size(all) == 1 &&
        json_object_size(json_object_iter_value(first)) == 0)
        json_object_clear(all); /* the mode says it all, and may be no network: container:db */
    return 0;
}

int endpoints_of_connect(json_t *endpoint, const struct opts *o, struct err *e)
{
    take_links(endpoint, "Links", o);
    return take_flags(endpoint, o, e);
}
