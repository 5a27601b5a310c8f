/* place.c - see plan.h: the node and the name of each item. */
#include <string.h>

#include "cli/backup/engine/restore/mounts.h"
#include "cli/backup/engine/restore/plan.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

static json_t *rows_of(const struct restore_plan *p)
{
    return json_get(p->copies, "Volumes");
}

static bool is_current(const json_t *row)
{
    return spec_says(row, "State", "current") || spec_says(row, "State", "moving") ||
           spec_says(row, "State", "missing");
}

static bool is_ready(const json_t *node)
{
    return spec_says(node, "Status.State", "ready") && spec_says(node, "Status.Fault", "");
}

/* `word` is an id or a hostname. NULL: no such node is ready. */
static json_t *ready_node(const struct restore_plan *p, const char *word)
{
    json_t *node;
    size_t i;
    json_array_foreach(p->nodes, i, node)
        if (word[0] != '\0' && is_ready(node) &&
            (spec_says(node, "ID", word) || spec_says(node, "Description.Hostname", word)))
            return node;
    return NULL;
}

static const json_t *old_node(const struct restore_plan *p, const json_t *entry)
{
    return restore_find(json_get(p->index, "Nodes"), "ID", spec_text(entry, "NodeID"));
}

/* ---- names ---- */

/* The spec with which the service will mount its items; the caller's. */
static json_t *future_spec(const struct restore_plan *p, const char *service)
{
    const json_t *now = restore_find(p->services, "Spec.Name", service);
    const json_t *then = restore_find(json_get(p->state, "Services"), "Spec.Name", service);
    if (restore_plan_is_copy(p))
        return restore_copy_spec(json_get(then, "Spec"), p->request, p->items, NULL);
    json_t *spec = json_deep_copy(json_get(now != NULL ? now : then, "Spec"));
    restore_adapt_spec(spec, p->items, NULL);
    return spec;
}

/* A volume's name, or a path; the caller's. NULL: its data is outside the node. */
static char *new_name(const struct restore_plan *p, const json_t *item)
{
    bool is_copy = restore_plan_is_copy(p);
    json_t *mount;
    size_t i;
    if (is_copy && spec_says(p->request, "Kind", "volume"))
        return xstrdup(spec_text(p->request, "As"));
    if (!is_copy && !spec_says(item, "Kind", "anonymous"))
        return spec_says(item, "Kind", "") || spec_says(item, "Kind", "bind")
                   ? xstrdup(spec_text(item, "Name"))
                   : NULL;
    json_array_foreach(json_get(item, "Mounts"), i, mount) {
        if (is_copy && json_object_get(p->chosen, spec_text(mount, "Service")) == NULL)
            continue;
        CLEANUP(json_decrefp) json_t *spec = future_spec(p, spec_text(mount, "Service"));
        return restore_source_at(spec, spec_text(mount, "Target"), spec_number(mount, "Slot"),
                                 old_node(p, item));
    }
    return NULL;
}

/* The archive of a directory above it has its files too. */
static bool is_nested(const struct restore_plan *p, const json_t *item)
{
    json_t *other;
    size_t i;
    json_array_foreach(p->items, i, other) {
        CLEANUP(freep) char *below = xasprintf("%s/", spec_text(other, "Name"));
        if (below[0] == '/' && spec_says(other, "NodeID", spec_text(item, "NodeID")) &&
            strncmp(spec_text(item, "Name"), below, strlen(below)) == 0)
            return !restore_plan_is_copy(p);
    }
    return false;
}

static int name_items(struct restore_plan *p, struct err *e)
{
    for (size_t i = json_array_size(p->items); i-- > 0;) {
        json_t *item = json_array_get(p->items, i);
        CLEANUP(freep) char *name = new_name(p, item);
        if (name == NULL)
            json_array_append_new(
                p->gaps,
                json_sprintf("%s is no local volume, and can only be restored as a copy, with --as",
                             spec_text(item, "Name")));
        if (name == NULL || is_nested(p, item)) {
            json_array_remove(p->items, i);
            continue;
        }
        if (restore_plan_is_copy(p) && restore_find(rows_of(p), "Name", name) != NULL)
            return err_set(e, ERR_EXISTS,
                           "volume %s exists: remove it, or choose another name with --as", name);
        spec_set(item, name[0] == '/' ? "Directory" : "Volume", json_string(name));
    }
    return 0;
}

/* ---- nodes ---- */

static bool intersect(const json_t *a, const json_t *b)
{
    for (size_t i = 0; i < json_array_size(a); i++)
        for (size_t k = 0; k < json_array_size(b); k++)
            if (json_equal(json_array_get(a, i), json_array_get(b, k)))
                return true;
    return false;
}

/* Does an item with `name` at `key` replace the copy on that node, or go there? */
static bool is_taken(const struct restore_plan *p, const char *key, const char *name,
                     const char *node)
{
    json_t *item;
    size_t i;
    json_array_foreach(p->items, i, item)
        if (spec_says(item, key, name) &&
            (spec_says(item, "From", node) || spec_says(item, "To.ID", node)))
            return true;
    return false;
}

/* Is it used, and only by services that did not have the item? */
static bool is_of_others(const json_t *row, const json_t *item)
{
    json_t *user, *mount;
    size_t i, k;
    json_array_foreach(json_get(row, "Users"), i, user)
        json_array_foreach(json_get(item, "Mounts"), k, mount)
            if (restore_slot_of(json_string_value(user), spec_text(mount, "Service")) > 0)
                return false;
    return json_array_size(json_get(row, "Users")) > 0;
}

enum likeness { SAME_SLOT, SAME_NODE, SAME_NAME };

static void match_copy(struct restore_plan *p, json_t *item, enum likeness by)
{
    const char *name = spec_text(item, "Volume");
    json_t *row;
    size_t i;
    json_array_foreach(rows_of(p), i, row) {
        const char *node = spec_text(row, "NodeID");
        if (json_get(item, "From") != NULL || !spec_says(row, "Name", name) || !is_current(row) ||
            is_taken(p, "Volume", name, node))
            continue;
        if (by == SAME_SLOT   ? intersect(json_get(row, "Users"), json_get(item, "Slots"))
            : by == SAME_NODE ? spec_says(item, "NodeID", node)
                              : !is_of_others(row, item) || spec_says(p->request, "Kind", "volume"))
            spec_set(item, "From", json_string(node));
    }
}

static void match_host_data(const struct restore_plan *p, json_t *item)
{
    json_t *claim;
    size_t i;
    json_array_foreach(json_get(p->copies, "HostData"), i, claim) {
        const char *service = spec_text(claim, "Service");
        if (spec_says(claim, "Source", spec_text(item, "Directory")) &&
            spec_says(item, "Service", service) &&
            spec_number(item, "Slot") == spec_number(claim, "Slot"))
            json_object_set(item, "Home", json_get(claim, "NodeID"));
    }
}

static bool is_free(const struct restore_plan *p, const json_t *item, const json_t *node)
{
    const char *id = spec_text(node, "ID");
    json_t *row;
    size_t i;
    json_array_foreach(rows_of(p), i, row)
        if (spec_says(row, "Name", spec_text(item, "Volume")) && spec_says(row, "NodeID", id) &&
            is_current(row))
            return spec_says(item, "From", id);
    return node != NULL && !is_taken(p, "Name", spec_text(item, "Name"), id);
}

/* The one with the fewest items, so that members stay apart. If it does not meet the service's
 * constraints, the scheduler moves the volumes on. */
static json_t *other_node(const struct restore_plan *p, const json_t *item)
{
    json_t *best = NULL, *node;
    size_t i, least = SIZE_MAX;
    json_array_foreach(p->nodes, i, node) {
        size_t load = 0;
        for (size_t k = 0; k < json_array_size(p->items); k++)
            load += json_get(json_array_get(p->items, k), "To") == node;
        if (is_ready(node) && spec_says(node, "Spec.Availability", "active") && load < least &&
            is_free(p, item, node)) {
            best = node;
            least = load;
        }
    }
    return best;
}

/* In the order of preference. */
enum place { ASKED_NODE, PRESENT_NODE, FORMER_NODE, OTHER_NODE };

static void place_item(struct restore_plan *p, json_t *item, enum place place)
{
    const char *const words[] = {spec_text(p->request, "Node"),
                                 spec_text(item, json_get(item, "Home") != NULL ? "Home" : "From"),
                                 spec_text(item, "Node")};
    json_t *node = place == OTHER_NODE ? other_node(p, item) : ready_node(p, words[place]), *other;
    size_t i;
    json_array_foreach(p->items, i, other)
        if (place > PRESENT_NODE && json_get(other, "To") != NULL &&
            restore_items_share_a_task(item, other))
            node = json_get(other, "To");
    if (json_get(item, "To") == NULL && is_free(p, item, node))
        json_object_set(item, "To", node);
}

/* ---- what would keep today's data ---- */

static bool is_restored_writer(const struct restore_plan *p, const json_t *row, const json_t *mount)
{
    const char *service = spec_text(mount, "Service");
    bool is_user = false, is_restored = json_object_get(p->chosen, service) != NULL;
    json_t *it;
    size_t i;
    json_array_foreach(json_get(row, "Users"), i, it)
        is_user |= restore_slot_of(json_string_value(it), service) > 0;
    json_array_foreach(p->items, i, it)
        is_restored |= !json_is_true(json_get(p->request, "Partial")) &&
                       json_is_true(json_get(
                           restore_find(json_get(it, "Mounts"), "Service", service), "Writes"));
    /* A service that is scaled to 0 is among no volume's users. */
    is_user |= restore_find(json_get(p->index, "Volumes"), "Name", spec_text(row, "Name")) == NULL;
    return is_user && is_restored && json_is_true(json_get(mount, "Writes"));
}

static void note_if_newer(struct restore_plan *p, const json_t *row)
{
    const char *name = spec_text(row, "Name");
    if (!is_current(row) || !spec_says(row, "Kind", "directory") ||
        is_taken(p, "Volume", name, spec_text(row, "NodeID")) ||
        restore_find(json_get(p->index, "LeftOut"), "Name", name) != NULL)
        return;
    CLEANUP(json_decrefp) json_t *mounts = restore_mounts_of(p->services, row, old_node(p, row));
    json_t *mount;
    size_t i;
    json_array_foreach(mounts, i, mount) {
        const json_t *spec =
            json_get(restore_find(p->services, "Spec.Name", spec_text(mount, "Service")), "Spec");
        CLEANUP(json_decrefp) json_t *stack = json_pack("[s]", restore_stack_of(spec));
        bool is_tied = is_restored_writer(p, row, mount);
        if (!is_tied && !(spec_says(p->request, "Kind", "stack") &&
                          intersect(stack, json_get(p->request, "Names"))))
            continue;
        json_array_append_new(
            is_tied ? p->gaps : p->notes,
            json_sprintf(
                "volume %s of service %s on node %s is not restored, and keeps its present data",
                name, spec_text(mount, "Service"), spec_text(row, "Node")));
        return;
    }
}

int restore_plan_place(struct restore_plan *p, struct err *e)
{
    const char *asked = spec_text(p->request, "Node");
    json_t *it;
    size_t i;
    if (asked[0] != '\0' && ready_node(p, asked) == NULL)
        return err_set(e, ERR_INVALID, "--node %s: no such node is ready: see `swarm node ls`",
                       asked);
    if (name_items(p, e) < 0)
        return e->code;
    json_array_foreach(p->items, i, it)
        match_host_data(p, it);
    for (int by = SAME_SLOT; by <= SAME_NAME; by++)
        json_array_foreach(p->items, i, it)
            match_copy(p, it, (enum likeness)by);
    for (int place = ASKED_NODE; place <= (asked[0] != '\0' ? ASKED_NODE : OTHER_NODE); place++)
        json_array_foreach(p->items, i, it)
            place_item(p, it, (enum place)place);
    for (i = json_array_size(p->items); i-- > 0;) {
        it = json_array_get(p->items, i);
        if (json_get(it, "From") != NULL &&
            !spec_says(restore_find(p->nodes, "ID", spec_text(it, "From")), "Status.State",
                       "ready"))
            json_array_append_new(
                p->notes, json_sprintf("the node of volume %s is down: make sure that it is off, "
                                       "or its task runs on the replaced data until it reconnects",
                                       spec_text(it, "Volume")));
        if (json_get(it, "To") != NULL)
            continue;
        json_array_append_new(
            p->gaps,
            json_sprintf("no node can take %s of node %s: each is unavailable, or has its own",
                         spec_text(it, "Name"), spec_text(it, "Node")));
        json_array_remove(p->items, i);
    }
    json_array_foreach(rows_of(p), i, it)
        if (!restore_plan_is_copy(p))
            note_if_newer(p, it);
    return 0;
}
