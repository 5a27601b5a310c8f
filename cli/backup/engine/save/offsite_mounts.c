/* offsite_mounts.c - see offsite_mounts.h. */
#include "cli/backup/engine/save/offsite_mounts.h"

#include <string.h>

#include "cli/backup/engine/save/offsite_plan.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/offsite.h"
#include "common/json.h"
#include "common/linux/stored_path.h"
#include "common/mem.h"

static const json_t *spec_of(const json_t *services, const char *name)
{
    json_t *service;
    size_t i;
    json_array_foreach(services, i, service)
        if (spec_says(service, "Spec.Name", name))
            return json_get(service, "Spec");
    return NULL;
}

static bool has_target(const json_t *mount, const char *target)
{
    const char *own = spec_text(mount, "Target");
    size_t n = stored_path_length(own);
    return n == stored_path_length(target) && strncmp(own, target, n) == 0;
}

static const json_t *mount_at(const json_t *spec, const char *target)
{
    json_t *mount;
    size_t i;
    json_array_foreach(spec_get(spec, OFFSITE_MOUNTS), i, mount)
        if (has_target(mount, target))
            return mount;
    return NULL;
}

/* "bind" or "anonymous"; "": it is neither, or holds no data. NULL stands for an image's VOLUME. */
static const char *kind_of(const json_t *mount)
{
    const char *source = spec_text(mount, "Source");
    if (json_is_true(json_get(mount, "ReadOnly")))
        return "";
    if (mount == NULL || spec_says(mount, "Type", "volume"))
        return source[0] == '\0' ? "anonymous" : "";
    return spec_says(mount, "Type", "bind") && stored_path_may_hold_data(source) ? "bind" : "";
}

/* True, false, or NULL if the label does not speak of the mount. A list declines nothing by
 * omission, for a target in it may be mistyped. */
static json_t *choice_of(const json_t *spec, const json_t *mount)
{
    CLEANUP(freep) char *list = xstrdup(offsite_label(spec, OFFSITE_INCLUDE_LABEL));
    if (strcmp(list, "none") == 0 || strcmp(offsite_label(spec, OFFSITE_LABEL), "false") == 0)
        return json_false();
    if (strcmp(list, "all") == 0)
        return json_true();
    for (char *rest = list, *word; (word = strsep(&rest, ",")) != NULL;) {
        word += strspn(word, " ");
        if (word[0] != '\0' && has_target(mount, word + (word[0] == '-')))
            return json_boolean(word[0] != '-');
    }
    return NULL;
}

/* Of several services with the same data, one that includes it decides, else one that is silent. */
static void add_choice(json_t *row, const json_t *spec, const json_t *mount)
{
    json_t *choice = choice_of(spec, mount);
    const json_t *earlier = json_get(row, "IsIncluded");
    if (spec == NULL || json_is_true(earlier) ||
        (json_get(row, "Service") != NULL && json_is_false(choice)))
        return;
    json_object_set(row, "Service", json_get(spec, "Name"));
    json_object_set(row, "Target", json_get(mount, "Target"));
    json_object_set_new(row, "IsIncluded", choice != NULL ? choice : json_null());
}

static json_t *find_row(const json_t *rows, const char *name, const char *node_id)
{
    json_t *row;
    size_t i;
    json_array_foreach(rows, i, row)
        if (spec_says(row, "Name", name) && spec_says(row, "NodeID", node_id))
            return row;
    return NULL;
}

/* Does `list` have that mount of the service, with a value of `key` that is not false? */
static bool has_mount(const json_t *list, const char *service, const char *target, const char *key)
{
    json_t *m;
    size_t i;
    json_array_foreach(list, i, m)
        if (spec_says(m, "Service", service) && has_target(m, target) && json_get(m, key) != NULL &&
            !json_is_false(json_get(m, key)))
            return true;
    return false;
}

/* Is it where the store knows a slot's data to be? */
static bool is_host_data(const json_t *listed, const json_t *m)
{
    json_t *claim;
    size_t i;
    json_array_foreach(json_get(listed, "HostData"), i, claim)
        if (spec_says(m, "Service", spec_text(claim, "Service")) &&
            spec_says(m, "NodeID", spec_text(claim, "NodeID")) &&
            spec_says(m, "Source", spec_text(claim, "Source")) &&
            has_target(m, spec_text(claim, "Target")))
            return true;
    return false;
}

/* The mount of an ended task counts while the service still has it, and no task runs with it. */
static bool is_current(const json_t *mounts, const json_t *m, const json_t *spec)
{
    const char *target = spec_text(m, "Target");
    return spec == NULL || json_is_true(json_get(m, "IsRunning")) ||
           (spec_says(m, "Kind", kind_of(mount_at(spec, target))) &&
            !has_mount(mounts, spec_text(m, "Service"), target, "IsRunning"));
}

static void add_reported(json_t *rows, const json_t *m, const json_t *spec)
{
    const char *owner = spec_text(m, spec != NULL ? "Service" : "Container");
    const char *source = spec_text(m, "Source");
    bool is_running = json_is_true(json_get(m, "IsRunning"));
    CLEANUP(freep)
    char *user = json_get(m, "Slot") != NULL ? xasprintf("%s.%lld", owner, spec_number(m, "Slot"))
                                             : xstrdup(owner);
    CLEANUP(freep)
    char *name = source[0] != '\0' ? xstrndup(source, stored_path_length(source))
                                   : xasprintf("%s:%s", user, spec_text(m, "Target"));
    json_t *row = find_row(rows, name, spec_text(m, "NodeID"));
    if (row == NULL) {
        row = json_pack("{ss ss s[]}", "Name", name, "State", "current", "Users");
        json_object_update_missing(row, (json_t *)m);
        json_object_del(row, "Service"); /* add_choice() sets it */
        json_array_append_new(rows, row);
    }
    add_choice(row, spec, m);
    if (spec_says(row, "Storage", "none") && !spec_says(m, "Storage", "none"))
        json_object_del(row, "Storage");
    if (is_running)
        json_array_append_new(json_get(row, "Users"), json_string(user));
    else if (source[0] == '\0' && spec_says(m, "NodeState", "ready"))
        json_object_set_new(row, "Obstacle", json_string("its task does not run"));
}

/* Without this, one member's report would stand for all, and hide that another's data is absent. */
static void add_unreported(json_t *rows, json_t *claim, const json_t *spec)
{
    const char *source = spec_text(claim, "Source");
    if (json_get(claim, "Target") == NULL ||
        find_row(rows, source, spec_text(claim, "NodeID")) != NULL)
        return;
    json_t *row =
        json_pack("{ss ss ss ss ss ss}", "Name", source, "Node", spec_text(claim, "Node"), "NodeID",
                  spec_text(claim, "NodeID"), "State", "current", "Kind", "bind", "Obstacle",
                  "its node is down, or its task does not start: see `swarm service ps`");
    add_choice(row, spec, claim);
    json_array_append_new(rows, row);
}

static void add_declared(json_t *rows, const json_t *reported, const json_t *spec,
                         const json_t *mount)
{
    const char *service = spec_text(spec, "Name"), *target = spec_text(mount, "Target");
    json_t *row;
    size_t i;
    json_array_foreach(rows, i, row)
        if (!spec_says(row, "Kind", "directory") && json_get(row, "Driver") != NULL &&
            offsite_mount_names(spec, mount, spec_text(row, "Name")))
            add_choice(row, spec, mount);
    if (kind_of(mount)[0] == '\0' || has_mount(reported, service, target, "Kind") ||
        has_mount(rows, service, target, "Obstacle"))
        return;
    row = json_pack("{ss++ ss ss ss}", "Name", service, ":", target, "State", "current", "Kind",
                    kind_of(mount), "Obstacle",
                    "no node reports it: start the service, or upgrade its node");
    add_choice(row, spec, mount);
    json_array_append_new(rows, row);
}

/* The mount that a kept volume is from, "db.1:/data". Its container may be gone. */
static json_t *mount_of_kept(const json_t *volume)
{
    const char *from = spec_text(volume, "KeptFrom"), *colon = strchr(from, ':');
    size_t n = strcspn(from, ".:");
    if (colon == NULL)
        return NULL;
    char *end = NULL;
    long long slot = strtoll(from + n + 1, &end, 10);
    return json_pack("{ss ss% ss% so* ss sO* sO* ss}", "Kind", "anonymous", "Service", from, n,
                     "Container", from, n, "Slot", end == colon ? json_integer(slot) : NULL,
                     "Target", colon + 1, "Node", json_get(volume, "Node"), "NodeID",
                     json_get(volume, "NodeID"), "NodeState", "ready");
}

json_t *offsite_mounts_rows(const json_t *listed, const json_t *services)
{
    CLEANUP(json_decrefp) json_t *mounts = json_array();
    json_t *rows = json_array(), *item, *mount;
    size_t i, k;
    json_array_extend(mounts, json_get(listed, "Mounts"));
    json_array_foreach(json_get(listed, "Volumes"), i, item) {
        json_array_append_new(rows, json_copy(item));
        if (spec_says(item, "NodeState", "ready"))
            json_array_append_new(mounts, mount_of_kept(item)); /* NULL adds nothing */
    }
    json_array_foreach(mounts, i, item) {
        const json_t *spec = spec_of(services, spec_text(item, "Service"));
        if (is_current(mounts, item, spec) || is_host_data(listed, item))
            add_reported(rows, item, spec);
    }
    json_array_foreach(json_get(listed, "HostData"), i, item)
        add_unreported(rows, item, spec_of(services, spec_text(item, "Service")));
    json_array_foreach(services, i, item)
        json_array_foreach(spec_get(item, "Spec." OFFSITE_MOUNTS), k, mount)
            add_declared(rows, mounts, json_get(item, "Spec"), mount);
    return rows;
}

bool offsite_mounts_is_dormant(const json_t *rows, const json_t *services, const json_t *entry)
{
    const char *service = spec_text(entry, "Service"), *target = spec_text(entry, "Target");
    const json_t *spec = spec_of(services, service);
    const json_t *row = find_row(rows, spec_text(entry, "Name"), spec_text(entry, "NodeID"));
    return json_is_true(choice_of(spec, entry)) &&
           spec_says(entry, "Kind", kind_of(mount_at(spec, target))) &&
           (row != NULL ? json_get(row, "Obstacle") != NULL
                        : !has_mount(rows, service, target, "Handle"));
}

bool offsite_mounts_is_declined(const json_t *item)
{
    return spec_says(item, "Reason", "label") || json_is_false(json_get(item, "IsIncluded"));
}

static const char *cure_of(const json_t *item)
{
    if (offsite_mounts_is_declined(item))
        return "a label leaves it out";
    if (json_is_true(json_get(item, "IsIncluded")))
        return spec_text(item, "Obstacle");
    if (json_get(item, "Service") == NULL)
        return "no service mounts it; keep such data in a plain named volume";
    return "give the service the label " OFFSITE_INCLUDE_LABEL
           "=all, or =none if it needs no backup";
}

char *offsite_mounts_explain(const json_t *item)
{
    const char *service = spec_text(item, "Service"), *node = spec_text(item, "Node");
    const char *kind = spec_says(item, "Reason", "label") ? "the" : spec_text(item, "Reason");
    return xasprintf("%s %s %s%s%s%s%s is not backed up: %s", kind,
                     strcmp(kind, "bind") == 0 ? "mount" : "volume", spec_text(item, "Name"),
                     service[0] != '\0' ? " of service " : "", service,
                     node[0] != '\0' ? " on node " : "", node, cure_of(item));
}
