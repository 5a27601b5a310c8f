/* mounts.c - see mounts.h. */
#include "cli/backup/engine/restore/mounts.h"

#include <ctype.h>
#include <string.h>

#include "cli/backup/engine/save/offsite_plan.h"
#include "cli/spec/edit/spec.h"
#include "common/api/route_guards.h"
#include "common/api/route_label.h"
#include "common/api/scope.h"
#include "common/backup/offsite_restore.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/template/template.h"

#define CONSTRAINTS "TaskTemplate.Placement.Constraints"
#define DIGITS      "0123456789"
#define SLOTS_TRIED 16 /* besides the numbers that a name contains */

json_t *restore_find(const json_t *list, const char *path, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (spec_says(json_array_get(list, i), path, text))
            return json_array_get(list, i);
    return NULL;
}

const char *restore_stack_of(const json_t *spec)
{
    return offsite_label(spec, SCOPE_STACK_LABEL);
}

long long restore_slot_of(const char *user, const char *service)
{
    size_t n = strlen(service);
    return user != NULL && strncmp(user, service, n) == 0 && user[n] == '.'
               ? strtoll(user + n + 1, NULL, 10)
               : 0;
}

static bool is_global(const json_t *spec)
{
    return spec_get(spec, "Mode.Global") != NULL || spec_get(spec, "Mode.GlobalJob") != NULL;
}

char *restore_source_at(const json_t *spec, const char *target, long long slot, const json_t *node)
{
    const json_t *mount = restore_find(spec_get(spec, RESTORE_MOUNTS_PATH), "Target", target);
    CLEANUP(template_freep) struct template *t = NULL;
    CLEANUP(buf_done) struct buf out = {0};
    CLEANUP(json_decrefp)
    json_t *facts = json_pack("{sO sO? s{so}}", "Service", spec, "Node", node, "Task", "Slot",
                              is_global(spec) ? json_string(spec_text(node, "ID"))
                                              : json_sprintf("%lld", slot));
    struct err e;
    if (template_parse(&t, spec_text(mount, "Source"), NULL, &e) < 0 ||
        template_run(t, facts, &(struct template_use){0}, &out, &e) < 0 || out.len == 0)
        return NULL;
    while (out.len > 1 && out.data[out.len - 1] == '/')
        out.len--;
    return xstrdup(buf_str(&out));
}

static bool gives(const json_t *spec, const json_t *mount, long long slot, const json_t *node,
                  const char *name)
{
    CLEANUP(freep) char *source = restore_source_at(spec, spec_text(mount, "Target"), slot, node);
    size_t n = source != NULL ? strlen(source) : 0;
    return n > 0 && strncmp(source, name, n) == 0 && name[n + strspn(name + n, "/")] == '\0';
}

/* The slot whose mount is `name`. 0: every slot's is. -1: none's. */
static long long slot_with(const json_t *spec, const json_t *mount, const json_t *node,
                           const char *name)
{
    if (gives(spec, mount, 1, node, name))
        return gives(spec, mount, 2, node, name) ? 0 : 1;
    if (strstr(spec_text(mount, "Source"), "{{") == NULL)
        return -1;
    for (const char *at = name; (at = strpbrk(at, DIGITS)) != NULL; at++)
        if (gives(spec, mount, strtoll(at, NULL, 10), node, name))
            return strtoll(at, NULL, 10);
    for (long long slot = 2; slot <= SLOTS_TRIED; slot++)
        if (gives(spec, mount, slot, node, name))
            return slot;
    return -1;
}

/* "IsPinned": the leader stops and holds the task while that volume is replaced. */
static json_t *describe(const json_t *spec, const json_t *mount, const char *target, long long slot)
{
    bool is_pinned = spec_says(mount, "Type", "volume") &&
                     strstr(spec_text(mount, "Source"), is_global(spec) ? "{{" : ".Node") == NULL &&
                     strcmp(offsite_label(spec, "swarm.volume.pin"), "false") != 0;
    return json_pack("{ss sI ss sb sb sb}", "Service", spec_text(spec, "Name"), "Slot",
                     (json_int_t)slot, "Target", target, "Writes",
                     !json_is_true(json_get(mount, "ReadOnly")), "IsGlobal", is_global(spec),
                     "IsPinned", is_pinned);
}

json_t *restore_mounts_of(const json_t *services, const json_t *entry, const json_t *node)
{
    json_t *found = json_array(), *service, *mount;
    const char *name = spec_text(entry, "Name"), *owner = spec_text(entry, "Service");
    size_t i, k;
    json_array_foreach(services, i, service) {
        const json_t *spec = json_get(service, "Spec");
        if (spec_says(entry, "Kind", "anonymous") && spec_says(spec, "Name", owner))
            json_array_append_new(found, describe(spec, NULL, spec_text(entry, "Target"),
                                                  restore_slot_of(name, owner)));
        json_array_foreach(spec_get(spec, RESTORE_MOUNTS_PATH), k, mount) {
            long long slot = slot_with(spec, mount, node, name);
            if (slot >= 0)
                json_array_append_new(found,
                                      describe(spec, mount, spec_text(mount, "Target"), slot));
        }
    }
    return found;
}

/* ---- specs ---- */

/* "db_var-lib-data" for "/var/lib/data". Templates in `path` stay. */
static char *name_for_path(const char *owner, const char *path)
{
    char *name = xasprintf("%s_%s", owner, path + strspn(path, "/"));
    int depth = 0;
    for (char *c = name; *c != '\0'; c++) {
        depth += *c == '{';
        if (depth <= 0 && !isalnum((unsigned char)*c) && strchr("_.", *c) == NULL)
            *c = '-';
        depth -= *c == '}';
    }
    return name;
}

static void name_anonymous_volume(json_t *spec, const char *target, json_t *changes)
{
    json_t *mounts = spec_array(spec, RESTORE_MOUNTS_PATH);
    if (restore_find(mounts, "Target", target) == NULL) /* a VOLUME of the image */
        json_array_append_new(mounts, json_pack("{ss ss}", "Type", "volume", "Target", target));
    json_t *mount = restore_find(mounts, "Target", target);
    if (spec_text(mount, "Source")[0] != '\0' || !spec_says(mount, "Type", "volume"))
        return;
    CLEANUP(freep) char *stem = name_for_path(spec_text(spec, "Name"), target);
    spec_set(mount, "Source", json_sprintf("%s%s", stem, is_global(spec) ? "" : "-{{.Task.Slot}}"));
    json_array_append_new(
        changes, json_sprintf("service %s now mounts the named volume %s at %s: add that to its "
                              "compose file, or the next deploy starts it empty",
                              spec_text(spec, "Name"), spec_text(mount, "Source"), target));
}

/* Earlier releases stored labels that a new service is refused for. They never had an effect. */
static void drop_stray_route_labels(json_t *spec, const char *path, json_t *changes)
{
    const bool is_routed = json_object_get(json_get(spec, "Labels"), ROUTE_LABEL) != NULL;
    CLEANUP(json_decrefp) json_t *before = json_copy(spec_get(spec, path));
    const char *key;
    json_t *value;
    json_object_foreach(before, key, value) {
        struct err why = {0};
        if (route_guards_check_label(key, json_str_exact(before, key), is_routed, &why) == 0)
            continue;
        json_object_del(spec_get(spec, path), key);
        json_array_append_new(changes, json_sprintf("service %s is created without one label: %s",
                                                    spec_text(spec, "Name"), why.msg));
    }
}

void restore_drop_stray_labels(json_t *spec, json_t *changes)
{
    drop_stray_route_labels(spec, "Labels", changes);
    drop_stray_route_labels(spec, "TaskTemplate.ContainerSpec.Labels", changes);
}

void restore_adapt_spec(json_t *spec, const json_t *items, json_t *changes)
{
    const char *name = spec_text(spec, "Name");
    json_t *item;
    size_t i;
    json_array_foreach(items, i, item) {
        const char *host = spec_text(item, "To.Description.Hostname");
        if (!spec_says(item, "Service", name) &&
            restore_find(json_get(item, "Mounts"), "Service", name) == NULL)
            continue;
        if (spec_says(item, "Kind", "anonymous"))
            name_anonymous_volume(spec, spec_text(item, "Target"), changes);
        if (json_get(item, "Directory") == NULL ||
            json_array_size(spec_get(spec, CONSTRAINTS)) > 0 ||
            spec_number(spec, "Mode.Replicated.Replicas") != 1)
            continue;
        spec_set(spec, CONSTRAINTS, json_pack("[s+]", "node.hostname==", host));
        json_array_append_new(changes,
                              json_sprintf("service %s now has the constraint node.hostname==%s, "
                                           "where %s is: add that to its compose file",
                                           name, host, spec_text(item, "Directory")));
    }
}

char *restore_copy_name(const char *name, const char *stack, const char *as)
{
    size_t n = strlen(stack);
    bool is_own = n > 0 && strncmp(name, stack, n) == 0 && name[n] == '_';
    /* Another separator keeps an external "data" apart from the stack's "shop_data". */
    return xasprintf("%s%s%s", as, is_own || n == 0 ? "_" : "-", is_own ? name + n + 1 : name);
}

static void relabel(json_t *labels, const char *as)
{
    static const char *const dropped[] = {
        "swarm.route",         "swarm.port.",      "swarm.network.", "swarm.affinity",
        "swarm.anti-affinity", "swarm.autoscale.", "swarm.update.",  "swarm.backup",
        "swarm.volume.",       "swarm.cronjob.",   "traefik.",       "caddy"};
    CLEANUP(json_decrefp) json_t *before = json_copy(labels);
    const char *key;
    json_t *value;
    json_object_foreach(before, key, value)
        for (size_t i = 0; i < ARRAY_SIZE(dropped); i++)
            if (strncmp(key, dropped[i], strlen(dropped[i])) == 0)
                json_object_del(labels, key);
    json_object_set_new(labels, SCOPE_STACK_LABEL, json_string(as));
}

static const json_t *item_at(const json_t *items, const json_t *spec, const json_t *mount)
{
    json_t *item, *user;
    size_t i, k;
    json_array_foreach(items, i, item)
        json_array_foreach(json_get(item, "Mounts"), k, user)
            if (spec_says(user, "Service", spec_text(spec, "Name")) &&
                spec_says(user, "Target", spec_text(mount, "Target")))
                return item;
    return NULL;
}

/* Returns whether the copy keeps the mount. A socket is writable also in a read-only mount. */
static bool separate_mount(json_t *mount, const json_t *spec, const json_t *items, const char *as)
{
    const char *source = spec_text(mount, "Source");
    const json_t *item = item_at(items, spec, mount);
    bool is_volume = spec_says(mount, "Type", "volume"), has_data = item != NULL;
    if (!has_data && json_is_true(json_get(mount, "ReadOnly")) &&
        (!is_volume || json_object_size(spec_get(mount, "VolumeOptions.DriverConfig")) > 0))
        return strstr(source, ".sock") == NULL;
    if (!has_data && !is_volume)
        return source[0] == '\0';
    CLEANUP(freep)
    char *name = is_volume ? restore_copy_name(source, restore_stack_of(spec), as)
                           : name_for_path(as, source);
    if (source[0] != '\0')
        spec_set(mount, "Source", json_string(name));
    spec_set(mount, "Type", json_string("volume"));
    if (spec_get(item, "Census.IsFile") != NULL)
        spec_set(mount, "VolumeOptions.Subpath", json_string(RESTORE_SINGLE_FILE));
    spec_remove(mount, "BindOptions");
    spec_remove(mount, "VolumeOptions.DriverConfig");
    relabel(spec_object(mount, "VolumeOptions.Labels"), as);
    return true;
}

json_t *restore_copy_spec(const json_t *spec, const json_t *request, const json_t *items,
                          json_t *changes)
{
    const char *as = spec_text(request, "As");
    json_t *copy = json_deep_copy(spec);
    CLEANUP(freep)
    char *name = restore_copy_name(spec_text(spec, "Name"), restore_stack_of(spec), as);
    restore_adapt_spec(copy, items, NULL);
    spec_set(copy, "Name", json_string(spec_says(request, "Kind", "stack") ? name : as));
    spec_remove(copy, "EndpointSpec.Ports");
    relabel(spec_object(copy, "Labels"), as);
    relabel(spec_object(copy, "TaskTemplate.ContainerSpec.Labels"), as);
    json_t *mounts = spec_get(copy, RESTORE_MOUNTS_PATH);
    for (size_t i = json_array_size(mounts); i-- > 0;) {
        if (separate_mount(json_array_get(mounts, i), spec, items, as))
            continue;
        json_array_append_new(changes,
                              json_sprintf("service %s does not mount %s, which the original uses",
                                           spec_text(copy, "Name"),
                                           spec_text(json_array_get(mounts, i), "Source")));
        json_array_remove(mounts, i);
    }
    return copy;
}
