/* offsite_plan.c - see offsite_plan.h. */
#include "cli/backup/engine/save/offsite_plan.h"

#include <fnmatch.h>
#include <string.h>

#include "cli/base/format.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/offsite.h"
#include "common/backup/offsite_restore.h"
#include "common/json.h"
#include "common/mem.h"

const char *offsite_label(const json_t *spec, const char *key)
{
    return json_str_exact(json_get(spec, "Labels"), key);
}

bool offsite_has_hooks(const json_t *spec)
{
    return offsite_label(spec, OFFSITE_BEFORE_LABEL)[0] != '\0' ||
           offsite_label(spec, OFFSITE_AFTER_LABEL)[0] != '\0';
}

bool offsite_users_say(const json_t *users, const char *value)
{
    const char *user;
    json_t *spec;
    json_object_foreach((json_t *)users, user, spec)
        if (strcmp(offsite_label(spec, OFFSITE_LABEL), value) != 0)
            return false;
    return json_object_size(users) > 0;
}

/* A user is "SERVICE.SLOT", the name of a global service, or that of a container. */
static json_t *spec_of_user(const json_t *services, const char *user)
{
    json_t *service;
    size_t i;
    json_array_foreach(services, i, service) {
        const char *name = spec_text(service, "Spec.Name");
        size_t len = strlen(name);
        if (strncmp(user, name, len) == 0 &&
            (user[len] == '\0' ||
             (user[len] == '.' && user[len + 1 + strspn(user + len + 1, "0123456789")] == '\0')))
            return json_incref(json_get(service, "Spec"));
    }
    return json_object();
}

bool offsite_mount_names(const json_t *spec, const json_t *mount, const char *volume)
{
    CLEANUP(buf_done) struct buf pattern = {0};
    const char *at = spec_text(mount, "Source"), *open, *close;
    while ((open = strstr(at, "{{")) != NULL && (close = strstr(open, "}}")) != NULL) {
        CLEANUP(freep) char *field = xstrndup(open, (size_t)(close - open));
        buf_addf(&pattern, "%.*s%s", (int)(open - at), at,
                 strstr(field, ".Service.Name") != NULL ? spec_text(spec, "Name")
                 : strstr(field, ".Task.Slot") != NULL  ? "[0-9]*"
                                                        : "*");
        at = close + strlen("}}");
    }
    buf_adds(&pattern, at);
    return fnmatch(buf_str(&pattern), volume, 0) == 0;
}

/* The services that could start a task with the volume; the caller's. */
static json_t *owners_of(const json_t *copy, const json_t *services)
{
    json_t *found = json_object(), *service, *mount;
    size_t i, k;
    json_array_foreach(services, i, service)
        json_array_foreach(spec_get(service, "Spec." OFFSITE_MOUNTS), k, mount)
            if (offsite_mount_names(json_get(service, "Spec"), mount, spec_text(copy, "Name")))
                json_object_set(found, spec_text(service, "Spec.Name"), json_get(service, "Spec"));
    return found;
}

static json_t *group_of(const json_t *copy, const json_t *services)
{
    json_t *users = json_object(), *user;
    size_t i;
    json_array_foreach(json_get(copy, "Users"), i, user)
        json_object_set_new(users, json_string_value(user),
                            spec_of_user(services, json_string_value(user)));
    return json_pack("{ss ss sb s[s] so so s{sO}}", "Node", spec_text(copy, "Node"), "NodeID",
                     spec_text(copy, "NodeID"), "IsDown", !spec_says(copy, "NodeState", "ready"),
                     "Volumes", spec_text(copy, "Name"), "Users", users, "Owners",
                     json_object_size(users) == 0 ? owners_of(copy, services) : json_object(),
                     "Rows", spec_text(copy, "Name"), copy);
}

static bool share_one_of(const char *set, const json_t *a, const json_t *b)
{
    const char *user;
    json_t *spec;
    if (!spec_says(a, "NodeID", spec_text(b, "NodeID")))
        return false;
    json_object_foreach(json_get(a, set), user, spec)
        if (json_object_get(json_get(b, set), user) != NULL)
            return true;
    return false;
}

static void add_group(json_t *groups, json_t *group)
{
    for (size_t i = json_array_size(groups); i-- > 0;) {
        json_t *other = json_array_get(groups, i);
        if (!share_one_of("Users", group, other) && !share_one_of("Owners", group, other))
            continue;
        json_array_extend(json_get(group, "Volumes"), json_get(other, "Volumes"));
        json_object_update(json_get(group, "Users"), json_get(other, "Users"));
        json_object_update(json_get(group, "Owners"), json_get(other, "Owners"));
        json_object_update(json_get(group, "Rows"), json_get(other, "Rows"));
        json_array_remove(groups, i);
    }
    json_array_append(groups, group);
}

/* The specs of the services that mount the volume, by their names; the caller's. */
static json_t *mounters_of(const json_t *services, const char *name)
{
    json_t *found = json_object(), *service, *mount;
    size_t i, k;
    json_array_foreach(services, i, service)
        json_array_foreach(spec_get(service, "Spec.TaskTemplate.ContainerSpec.Mounts"), k, mount)
            if (spec_says(mount, "Source", name))
                json_object_set(found, spec_text(service, "Spec.Name"), json_get(service, "Spec"));
    return found;
}

/* The volume of a service that is scaled to 0 has no users. */
static bool is_excluded(const json_t *copy, const json_t *users, const json_t *services)
{
    if (json_object_size(users) > 0)
        return offsite_users_say(users, "false");
    CLEANUP(json_decrefp) json_t *mounters = mounters_of(services, spec_text(copy, "Name"));
    return offsite_users_say(mounters, "false");
}

/* A missing volume that a task waits for is a gap in the backup. */
static bool is_current(const json_t *copy)
{
    return spec_says(copy, "State", "current") || spec_says(copy, "State", "moving") ||
           (spec_says(copy, "State", "missing") && json_array_size(json_get(copy, "Users")) > 0);
}

/* Not copies that are out of date, of an ended task, being restored, or gone with a node that
 * nothing waits for. */
static bool holds_data(const json_t *copy)
{
    return is_current(copy) && json_get(copy, "KeptFrom") == NULL &&
           strstr(spec_text(copy, "Name"), ".restoring-") == NULL &&
           !spec_says(copy, "Kind", "memory") &&
           (!spec_says(copy, "NodeState", "removed") ||
            json_array_size(json_get(copy, "Users")) > 0);
}

static const char *first_user(const void *group)
{
    const char *user =
        json_object_iter_key(json_object_iter(json_get(*(json_t *const *)group, "Users")));
    return user != NULL ? user : "";
}

static bool group_has_hooks(const void *group)
{
    const char *user;
    json_t *spec;
    json_object_foreach(json_get(*(json_t *const *)group, "Users"), user, spec)
        if (offsite_has_hooks(spec))
            return true;
    return false;
}

/* Groups with hooks come last, so that their locks wait for few uploads. The members of a cluster
 * follow each other closely, and the lowest slots get the newest data. */
static int in_reading_order(const void *a, const void *b)
{
    if (group_has_hooks(a) != group_has_hooks(b))
        return group_has_hooks(a) ? 1 : -1;
    return strverscmp(first_user(b), first_user(a));
}

json_t *offsite_plan(const json_t *copies, const json_t *services)
{
    CLEANUP(json_decrefp) json_t *groups = json_array();
    json_t *left_out = json_array(), *copy;
    size_t i;
    json_array_foreach(copies, i, copy) {
        CLEANUP(json_decrefp) json_t *group = holds_data(copy) ? group_of(copy, services) : NULL;
        const char *reason = NULL;
        if (group == NULL)
            continue;
        bool is_mount = spec_says(copy, "Kind", "bind") || spec_says(copy, "Kind", "anonymous");
        if (!is_mount && is_excluded(copy, json_get(group, "Users"), services))
            reason = "label";
        else if (!spec_says(copy, "Kind", "directory") &&
                 (!json_is_true(json_get(copy, "IsIncluded")) ||
                  json_get(copy, "Obstacle") != NULL))
            reason = spec_text(copy, "Kind");
        /* A label includes also files that no task has changed: a new host needs them. */
        if (reason == NULL)
            add_group(groups, group);
        else if (!spec_says(copy, "Storage", "none") ||
                 (json_is_true(json_get(copy, "IsIncluded")) &&
                  strstr(spec_text(copy, "Obstacle"), BACKUP_SPECIAL_FILE) == NULL))
            json_array_append_new(left_out, json_pack("{ss ss ss sO* sO* sO* sO*}", "Name",
                                                      spec_text(copy, "Name"), "Node",
                                                      spec_text(copy, "Node"), "Reason", reason,
                                                      "Service", json_get(copy, "Service"),
                                                      "IsIncluded", json_get(copy, "IsIncluded"),
                                                      "Obstacle", json_get(copy, "Obstacle"),
                                                      "Storage", json_get(copy, "Storage")));
    }
    return json_pack("{so so}", "Groups", format_sorted(groups, in_reading_order), "LeftOut",
                     left_out);
}

/* ---- what the last backup knew ---- */

/* `node_id` NULL: on any node. */
static bool has_current_copy(const json_t *copies, const char *name, const char *node_id)
{
    json_t *copy;
    size_t i;
    json_array_foreach(copies, i, copy)
        if (spec_says(copy, "Name", name) && is_current(copy) &&
            (node_id == NULL || spec_says(copy, "NodeID", node_id)))
            return true;
    return false;
}

/* A new leader does not know all volumes of a node that is down. One that has moved from there is
 * listed as superseded or abandoned. */
static bool is_hidden(const struct offsite_listing *now, const json_t *entry)
{
    const char *node_id = spec_text(entry, "NodeID");
    json_t *item;
    size_t i;
    json_array_foreach(now->copies, i, item)
        if (spec_says(item, "Name", spec_text(entry, "Name")) && spec_says(item, "NodeID", node_id))
            return false;
    json_array_foreach(now->nodes, i, item)
        if (spec_says(item, "ID", node_id))
            return !spec_says(item, "Status.State", "ready");
    return false;
}

json_t *offsite_last_entry(const struct offsite_listing *now, const json_t *last_index,
                           const char *name, const char *node_id)
{
    json_t *entry, *other = NULL;
    size_t i, n_others = 0;
    json_array_foreach(json_get(last_index, "Volumes"), i, entry) {
        if (!spec_says(entry, "Name", name))
            continue;
        if (spec_says(entry, "NodeID", node_id))
            return entry;
        other = entry;
        n_others++;
    }
    bool has_moved = n_others == 1 && !is_hidden(now, other) &&
                     !has_current_copy(now->copies, name, spec_text(other, "NodeID"));
    return has_moved ? other : NULL;
}

const char *offsite_why_unlisted(const struct offsite_listing *now, const json_t *entry)
{
    const char *name = spec_text(entry, "Name");
    if (is_hidden(now, entry))
        return "the node is down";
    if (has_current_copy(now->copies, name, NULL) || json_get(entry, "Kind") != NULL)
        return NULL;
    CLEANUP(json_decrefp) json_t *mounters = mounters_of(now->services, name);
    if (json_object_size(mounters) == 0 || offsite_users_say(mounters, "false"))
        return NULL;
    return "no node has it any more, but a service mounts it: restore the volume, or start or "
           "remove the service";
}
