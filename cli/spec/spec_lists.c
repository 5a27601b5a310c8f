/* spec_lists.c - the flags that come several times: --env on create, --env-add and --env-rm on
 * update. One table says where each list lives, how an item is read, and which items are the same
 * thing (so that adding replaces). Removing comes before adding. */
#include "cli/spec/spec_lists.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cli/spec/mounts.h"
#include "cli/spec/ports.h"
#include "cli/spec/security_opt.h"
#include "cli/spec/spec.h"
#include "cli/spec/spec_items.h"
#include "cli/spec/spec_values.h"
#include "common/json.h"
#include "common/mem.h"

#define T "TaskTemplate."
#define C "TaskTemplate.ContainerSpec."

#define BOTH(name, arg, add_help, rm_help)                                                         \
    {name "-add", 0, FLAG_LIST, arg, add_help, NULL},                                              \
    {                                                                                              \
        name "-rm", 0, FLAG_LIST, "list", rm_help, NULL                                            \
    }

const struct flag spec_create_flags[] = {
    /* clang-format off */
    {"config", 0, FLAG_LIST, "config", "Configs: NAME or source=NAME,target=PATH,uid=,gid=,mode=", NULL},
    {"constraint", 0, FLAG_LIST, "list", "Placement constraints", NULL},
    {"container-label", 0, FLAG_LIST, "list", "Container labels", NULL},
    {"dns", 0, FLAG_LIST, "list", "DNS servers", NULL},
    {"dns-option", 0, FLAG_LIST, "list", "DNS options", NULL},
    {"dns-search", 0, FLAG_LIST, "list", "DNS search domains", NULL},
    {"env", 'e', FLAG_LIST, "list", "Set environment variables: NAME=VALUE, or NAME to pass on the current value", NULL},
    {"env-file", 0, FLAG_LIST, "list", "Read environment variables from files", NULL},
    {"generic-resource", 0, FLAG_LIST, "list", "Generic resources to reserve: KIND=NUMBER", NULL},
    {"group", 0, FLAG_LIST, "list", "Supplementary groups", NULL},
    {"host", 0, FLAG_LIST, "list", "Add /etc/hosts entries: NAME:IP", NULL},
    {"label", 'l', FLAG_LIST, "list", "Service labels", NULL},
    {"mode", 0, FLAG_TEXT, "string", "Mode: replicated, global, replicated-job or global-job (default replicated)", "replicated"},
    {"mount", 0, FLAG_LIST, "mount", "Mounts: type=bind|volume|tmpfs,source=,target=,...", NULL},
    {"name", 0, FLAG_TEXT, "string", "Service name", NULL},
    {"network", 0, FLAG_LIST, "network", "Networks: NAME or name=NAME,alias=...", NULL},
    {"placement-pref", 0, FLAG_LIST, "pref", "Placement preferences: spread=node.labels.dc", NULL},
    {"publish", 'p', FLAG_LIST, "port", "Publish ports: [PUBLISHED:]TARGET[/PROTOCOL], or published=,target=,protocol=,mode=,allow_from=,listen=", NULL},
    {"secret", 0, FLAG_LIST, "secret", "Secrets: NAME or source=NAME,target=,uid=,gid=,mode=", NULL},
    {"sysctl", 0, FLAG_LIST, "list", "Kernel parameters: NAME=VALUE", NULL},
    {"ulimit", 0, FLAG_LIST, "ulimit", "Resource limits: NAME=SOFT[:HARD]", NULL},
    {0},
    /* clang-format on */
};

const struct flag spec_update_flags[] = {
    /* clang-format off */
    {"args", 0, FLAG_TEXT, "command", "Arguments of the service's command", NULL},
    BOTH("config", "config", "Add or replace a config", "Remove a config"),
    BOTH("constraint", "list", "Add a placement constraint", "Remove a placement constraint"),
    BOTH("container-label", "list", "Add or replace a container label", "Remove a container label by key"),
    BOTH("dns", "list", "Add a DNS server", "Remove a DNS server"),
    BOTH("dns-option", "list", "Add a DNS option", "Remove a DNS option"),
    BOTH("dns-search", "list", "Add a DNS search domain", "Remove a DNS search domain"),
    BOTH("env", "list", "Add or replace an environment variable", "Remove an environment variable by name"),
    {"force", 0, FLAG_SWITCH, NULL, "Replace the tasks even if nothing changes", NULL},
    BOTH("generic-resource", "list", "Add a generic resource", "Remove a generic resource by kind"),
    BOTH("group", "list", "Add a supplementary group", "Remove a supplementary group"),
    BOTH("host", "list", "Add an /etc/hosts entry (NAME:IP)", "Remove an /etc/hosts entry (NAME:IP)"),
    {"image", 0, FLAG_TEXT, "string", "Image and tag", NULL},
    BOTH("label", "list", "Add or replace a service label", "Remove a service label by key"),
    BOTH("mount", "mount", "Add or replace a mount", "Remove a mount by its target"),
    BOTH("network", "network", "Add a network", "Remove a network"),
    BOTH("placement-pref", "pref", "Add a placement preference", "Remove a placement preference"),
    BOTH("publish", "port", "Add or replace a published port", "Remove a published port by its target"),
    {"rollback", 0, FLAG_SWITCH, NULL, "Roll back to the previous specification", NULL},
    BOTH("secret", "secret", "Add or replace a secret", "Remove a secret"),
    {"security-opt-rm", 0, FLAG_LIST, "list", "Reset a security option: apparmor, label, seccomp or no-new-privileges", NULL},
    BOTH("sysctl", "list", "Add or replace a kernel parameter", "Remove a kernel parameter"),
    BOTH("ulimit", "ulimit", "Add or replace a ulimit", "Remove a ulimit by name"),
    {0},
    /* clang-format on */
};

static const struct spec_list lists[] = {
    /* clang-format off */
    {"label",            "Labels",                    &item_pair},
    {"container-label",  C "Labels",                  &item_pair},
    {"sysctl",           C "Sysctls",                 &item_pair},
    {"env",              C "Env",                     &item_env},
    {"group",            C "Groups",                  &item_word},
    {"mount",            C "Mounts",                  &item_mount},
    {"host",             C "Hosts",                   &item_host},
    {"dns",              C "DNSConfig.Nameservers",   &item_address},
    {"dns-search",       C "DNSConfig.Search",        &item_word},
    {"dns-option",       C "DNSConfig.Options",       &item_word},
    {"secret",           C "Secrets",                 &item_secret},
    {"config",           C "Configs",                 &item_config},
    {"ulimit",           C "Ulimits",                 &item_ulimit},
    {"constraint",       T "Placement.Constraints",   &item_constraint},
    {"placement-pref",   T "Placement.Preferences",   &item_preference},
    {"network",          T "Networks",                &item_network},
    {"generic-resource", T "Resources.Reservations.GenericResources", &item_resource},
    {"publish",          "EndpointSpec.Ports",        &item_port},
    /* clang-format on */
};

static int remove_matching(json_t *items, const struct item_kind *kind, const char *text,
                           const struct spec_names *names, struct err *e)
{
    if (kind->is_map) {
        (void)json_object_del(items, text); /* removing what is not there is no error */
        return 0;
    }
    for (size_t i = json_array_size(items); i > 0; i--) {
        int match = kind->matches(text, json_array_get(items, i - 1), names, e);
        if (match < 0)
            return match;
        if (match > 0)
            json_array_remove(items, i - 1);
    }
    return 0;
}

static int add_items(json_t *items, const struct item_kind *kind, const char *text,
                     const struct spec_names *names, struct err *e)
{
    if (kind->is_map)
        return spec_set_pair(items, text, e);
    CLEANUP(json_decrefp) json_t *added = json_array();
    int rv = kind->parse(text, added, names, e);
    if (rv < 0)
        return rv;
    size_t i;
    json_t *item;
    json_array_foreach(added, i, item) {
        size_t at = 0;
        while (at < json_array_size(items) && !kind->same(json_array_get(items, at), item))
            at++;
        if (at < json_array_size(items))
            json_array_set(items, at, item);
        else
            json_array_append(items, item);
    }
    return 0;
}

typedef int (*list_edit)(json_t *items, const struct item_kind *kind, const char *text,
                         const struct spec_names *names, struct err *e);

static int edit_list(json_t *spec, const struct opts *o, const struct spec_list *l,
                     const char *flag, list_edit edit, const struct spec_names *names,
                     struct err *e)
{
    size_t it = 0;
    const char *text;
    while ((text = opts_next(o, flag, &it)) != NULL) {
        json_t *items = l->kind->is_map ? spec_object(spec, l->path) : spec_array(spec, l->path);
        int rv = edit(items, l->kind, text, names, e);
        if (rv < 0)
            return err_wrap(e, "--%s", flag);
        if (json_array_size(items) + json_object_size(items) == 0 && edit == remove_matching)
            spec_remove(spec, l->path); /* the API has no empty lists */
    }
    return 0;
}

static int apply_list(json_t *spec, const struct opts *o, const struct spec_list *l,
                      const struct spec_names *names, struct err *e)
{
    if (opts_has_flag(o, "env")) /* create */
        return edit_list(spec, o, l, l->flag, add_items, names, e);
    CLEANUP(freep) char *add = xasprintf("%s-add", l->flag);
    CLEANUP(freep) char *rm = xasprintf("%s-rm", l->flag);
    int rv = edit_list(spec, o, l, rm, remove_matching, names, e);
    return rv < 0 ? rv : edit_list(spec, o, l, add, add_items, names, e);
}

/* "net_admin", "CAP_NET_ADMIN" -> CAP_NET_ADMIN; ALL and RESET stay. */
static char *capability_name(const char *text)
{
    char *s = strncasecmp(text, "CAP_", 4) == 0 || strcasecmp(text, "ALL") == 0 ||
                      strcasecmp(text, "RESET") == 0
                  ? xstrdup(text)
                  : xasprintf("CAP_%s", text);
    for (char *p = s; *p != '\0'; p++)
        *p = (char)toupper((unsigned char)*p);
    return s;
}

void spec_lists_capabilities(json_t *spec, const struct opts *o, const char *flag, const char *path,
                             const char *opposite)
{
    size_t it = 0;
    const char *text;
    while ((text = opts_next(o, flag, &it)) != NULL) {
        CLEANUP(freep) char *name = capability_name(text);
        json_t *other = spec_get(spec, opposite);
        if (strcmp(name, "RESET") == 0) {
            spec_remove(spec, path);
            continue;
        }
        if (other != NULL && opts_has_flag(o, "env-add")) {
            (void)remove_matching(other, &item_word, name, NULL, NULL);
            if (json_array_size(other) == 0)
                spec_remove(spec, opposite);
        }
        (void)add_items(spec_array(spec, path), &item_word, name, NULL, NULL);
    }
}

int spec_lists_env_files(json_t *spec, const struct opts *o, const char *env, struct err *e)
{
    size_t it = 0;
    const char *path;
    while (opts_has_flag(o, "env-file") && (path = opts_next(o, "env-file", &it)) != NULL) {
        char **lines = NULL;
        int rv = item_read_env_file(path, &lines, e);
        for (char **l = lines; rv == 0 && *l != NULL; l++)
            rv = add_items(spec_array(spec, env), &item_env, *l, NULL, e);
        strv_free(lines);
        if (rv < 0)
            return err_wrap(e, "--env-file %s", path);
    }
    return 0;
}

int spec_lists_add(json_t *spec, const struct opts *o, const struct spec_list *table, size_t n,
                   struct err *e)
{
    int rv = 0;
    for (size_t i = 0; i < n && rv == 0; i++)
        rv = edit_list(spec, o, &table[i], table[i].flag, add_items, NULL, e);
    return rv;
}

static int apply_lists(json_t *spec, const struct opts *o, const struct spec_names *names,
                       struct err *e)
{
    int rv = spec_lists_env_files(spec, o, C "Env", e);
    for (size_t i = 0; i < ARRAY_SIZE(lists) && rv == 0; i++)
        rv = apply_list(spec, o, &lists[i], names, e);
    if (rv < 0)
        return rv;
    ports_label(spec);
    if (opts_has_flag(o, "publish-rm") && opts_is_set(o, "publish-rm"))
        ports_unlabel(spec);
    spec_lists_capabilities(spec, o, "cap-add", C "CapabilityAdd", C "CapabilityDrop");
    spec_lists_capabilities(spec, o, "cap-drop", C "CapabilityDrop", C "CapabilityAdd");
    static const struct spec_list log_options = {"log-opt", T "LogDriver.Options", &item_pair};
    return edit_list(spec, o, &log_options, "log-opt", add_items, names, e);
}

int spec_apply(json_t *spec, const struct opts *o, const struct spec_names *names, struct err *e)
{
    int rv = spec_apply_values(spec, o, e);
    if (rv == 0)
        rv = security_opt_apply(spec, o, e);
    return rv == 0 ? apply_lists(spec, o, names, e) : rv;
}
