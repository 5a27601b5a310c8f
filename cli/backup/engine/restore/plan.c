/* plan.c - see plan.h: which backup, and which of its entries. */
#include "cli/backup/engine/restore/plan.h"

#include <string.h>

#include "cli/backup/engine/restore/mounts.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/time_units.h"

/* The last second that `at` means; -1: it is invalid. A day also sets `*first_ns`. */
static int64_t parse_at(const char *at, int64_t *first_ns)
{
    static const char *const endings[] = {"T23:59:59Z", ":59Z", "Z", ""};
    int64_t last_ns = at[0] == '\0' ? INT64_MAX : -1;
    for (size_t i = 0; i < ARRAY_SIZE(endings) && last_ns < 0; i++) {
        CLEANUP(freep) char *text = xasprintf("%s%s", at, endings[i]);
        if (time_parse_rfc3339(text, &last_ns) && i == 0)
            *first_ns = last_ns / DAY_NS * DAY_NS;
    }
    return last_ns;
}

int restore_candidates(const json_t *backups, const char *at, json_t **ret, struct err *e)
{
    int64_t first_ns = 0, last_ns = parse_at(at, &first_ns);
    if (last_ns < 0)
        return err_set(e, ERR_INVALID,
                       "--at %s is no day or time: write 2026-12-30 or 2026-12-30T14:00, in UTC",
                       at);
    CLEANUP(json_decrefp) json_t *found = json_array();
    for (size_t i = 0; i < json_array_size(backups); i++) {
        int64_t ns = spec_time_ns(json_array_get(backups, i), "CreatedAt");
        if (ns >= first_ns && ns / SECOND_NS <= last_ns / SECOND_NS) /* as `backup ls` shows it */
            json_array_append(found, json_array_get(backups, i));
    }
    if (json_array_size(found) == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "the repository has no backup of this swarm%s%s: see `swarm backup ls "
                       "--offsite`, and choose one with --backup",
                       at[0] == '\0'  ? ""
                       : first_ns > 0 ? " from "
                                      : " until ",
                       at);
    *ret = STEAL(found);
    return 0;
}

bool restore_plan_is_copy(const struct restore_plan *p)
{
    return spec_text(p->request, "As")[0] != '\0';
}

static bool is_true(const json_t *object, const char *key)
{
    return json_is_true(json_get(object, key));
}

/* Is the item that task's data? Not if it only reads what others write, nor if it is global beside
 * a replicated writer: a backup agent must not tie all volumes of a node together. */
static bool owns(const json_t *item, const json_t *mount)
{
    json_t *other;
    size_t i;
    json_array_foreach(json_get(item, "Mounts"), i, other)
        if (is_true(other, "Writes") &&
            (!is_true(mount, "Writes") ||
             (is_true(mount, "IsGlobal") && !is_true(other, "IsGlobal"))))
            return false;
    return true;
}

static bool writes(const json_t *item, const json_t *mount)
{
    return is_true(mount, "Writes") && owns(item, mount);
}

/* A service that writes to both, with `by_one_task` in the same slot. NULL: none. */
static const char *common_writer(const json_t *a, const json_t *b, bool by_one_task)
{
    json_t *x, *y;
    size_t i, k;
    json_array_foreach(json_get(a, "Mounts"), i, x) {
        json_array_foreach(json_get(b, "Mounts"), k, y) {
            long long first = spec_number(x, "Slot"), second = spec_number(y, "Slot");
            if (writes(a, x) && writes(b, y) && spec_says(x, "Service", spec_text(y, "Service")) &&
                (!by_one_task || first == second || first == 0 || second == 0))
                return spec_text(x, "Service");
        }
    }
    return NULL;
}

bool restore_items_share_a_task(const json_t *a, const json_t *b)
{
    return spec_says(a, "NodeID", spec_text(b, "NodeID")) && common_writer(a, b, true) != NULL;
}

/* Was the service bound to this name on other nodes only? Then the entry is a namesake. */
static bool is_bound_elsewhere(const struct restore_plan *p, const json_t *entry,
                               const char *service)
{
    bool is_bound = false;
    json_t *claim;
    size_t i;
    json_array_foreach(json_get(p->state, "Claims"), i, claim) {
        if (!spec_says(claim, "Name", spec_text(entry, "Name")) ||
            restore_slot_of(spec_text(claim, "User"), service) == 0)
            continue;
        if (spec_says(claim, "NodeID", spec_text(entry, "NodeID")))
            return false;
        is_bound = true;
    }
    return is_bound;
}

static json_t *item_of(const struct restore_plan *p, const json_t *entry)
{
    const char *name = spec_text(entry, "Name"), *node = spec_text(entry, "NodeID");
    json_t *item = json_deep_copy(entry), *slots = json_array(), *other;
    json_t *mounts = restore_mounts_of(
        json_get(p->state, "Services"), entry,
        restore_find(json_get(p->index, "Nodes"), "Hostname", spec_text(entry, "Node")));
    size_t i, n_namesakes = 0;
    json_array_foreach(json_get(p->index, "Volumes"), i, other)
        n_namesakes += spec_says(other, "Name", name);
    for (i = json_array_size(mounts); n_namesakes > 1 && node[0] != '\0' && i-- > 0;)
        if (is_bound_elsewhere(p, entry, spec_text(json_array_get(mounts, i), "Service")))
            json_array_remove(mounts, i);
    json_array_foreach(json_get(p->state, "Claims"), i, other)
        if (spec_says(other, "Name", name) && spec_says(other, "NodeID", node))
            json_array_append(slots, json_get(other, "User"));
    if (json_get(entry, "Kind") != NULL)
        json_array_extend(slots, json_get(entry, "Users"));
    json_object_set_new(item, "Mounts", mounts);
    json_object_set_new(item, "Slots", slots);
    return item;
}

static bool is_named(const struct restore_plan *p, const json_t *item)
{
    json_t *it;
    size_t i;
    json_array_foreach(json_get(p->request, "Names"), i, it)
        if (spec_says(p->request, "Kind", "volume") && json_equal(json_get(item, "Name"), it))
            return true;
    json_array_foreach(json_get(item, "Mounts"), i, it)
        if (json_object_get(p->chosen, spec_text(it, "Service")) != NULL &&
            (restore_plan_is_copy(p) || owns(item, it)))
            return true;
    return json_object_get(p->chosen, spec_text(item, "Service")) != NULL;
}

static int choose(struct restore_plan *p, const char *name, struct err *e)
{
    bool is_stack = spec_says(p->request, "Kind", "stack");
    bool is_volume = spec_says(p->request, "Kind", "volume");
    bool is_found = is_volume && restore_find(json_get(p->index, "Volumes"), "Name", name) != NULL;
    json_t *service;
    size_t i;
    json_array_foreach(json_get(p->state, "Services"), i, service) {
        json_t *spec = json_get(service, "Spec");
        if (is_volume ||
            strcmp(is_stack ? restore_stack_of(spec) : spec_text(spec, "Name"), name) != 0)
            continue;
        json_object_set(p->chosen, spec_text(spec, "Name"), spec);
        is_found = true;
    }
    if (is_found)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "backup %s has no %s %s%s", spec_text(p->backup, "ID"),
                   spec_text(p->request, "Kind"), name,
                   restore_find(json_get(p->index, "LeftOut"), "Name", name) != NULL
                       ? ", which was left out"
                       : "");
}

/* A service that writes to `other` and to an item of the plan. NULL: none. */
static const char *tied_by(const struct restore_plan *p, const json_t *other)
{
    const char *service = NULL;
    for (size_t i = 0; i < json_array_size(p->items) && service == NULL; i++)
        service = common_writer(json_array_get(p->items, i), other, false);
    return restore_plan_is_copy(p) ? NULL : service;
}

/* A volume takes along the others of its tasks. Anything more must be asked for. */
static int keep_together(struct restore_plan *p, json_t *rest, struct err *e)
{
    bool widens = spec_says(p->request, "Kind", "volume") && !restore_plan_is_copy(p);
    for (size_t i = 0; widens && i < json_array_size(p->items); i++) {
        for (size_t k = json_array_size(rest); k-- > 0;) {
            if (!restore_items_share_a_task(json_array_get(p->items, i), json_array_get(rest, k)))
                continue;
            json_array_append(p->items, json_array_get(rest, k));
            json_array_remove(rest, k);
        }
    }
    for (size_t k = 0; k < json_array_size(rest) && !is_true(p->request, "Partial"); k++) {
        const char *service = tied_by(p, json_array_get(rest, k));
        if (service != NULL)
            return err_set(
                e, ERR_PRECONDITION,
                "only a part of the data of service %s would go back, without %s: restore that "
                "service too, or a copy with --as; if the parts are independent, add --partial",
                service, spec_text(json_array_get(rest, k), "Name"));
    }
    return 0;
}

static bool is_concerned(const struct restore_plan *p, const json_t *entry)
{
    CLEANUP(json_decrefp) json_t *item = item_of(p, entry);
    bool is_of_user = false;
    for (size_t i = 0; i < json_array_size(p->items); i++)
        is_of_user |= restore_find(json_get(json_array_get(p->items, i), "Mounts"), "Service",
                                   spec_text(entry, "Service")) != NULL;
    return is_of_user || is_named(p, item) || tied_by(p, item) != NULL;
}

/* An index of format 1 may list no mounts as left out, so the specs are read too. */
static void note_unlisted_mounts(struct restore_plan *p, const char *service, const json_t *spec)
{
    json_t *mount;
    size_t i;
    if (is_true(p->index, "HasVerdicts") ||
        restore_find(json_get(p->index, "LeftOut"), "Service", service) != NULL ||
        restore_find(p->items, "Service", service) != NULL)
        return;
    json_array_foreach(spec_get(spec, RESTORE_MOUNTS_PATH), i, mount) {
        const char *source = spec_text(mount, "Source");
        if (!is_true(mount, "ReadOnly") && restore_find(p->items, "Name", source) == NULL &&
            (source[0] == '/' || (source[0] == '\0' && spec_says(mount, "Type", "volume"))))
            json_array_append_new(
                p->notes, json_sprintf("the backup does not hold %s, which service %s mounts at %s",
                                       source[0] != '\0' ? source : "the anonymous volume", service,
                                       spec_text(mount, "Target")));
    }
}

static void note_omissions(struct restore_plan *p)
{
    const char *name;
    json_t *it;
    size_t i;
    json_array_foreach(json_get(p->index, "LeftOut"), i, it)
        if (is_concerned(p, it))
            json_array_append_new(
                p->notes, json_get(it, "Text") != NULL
                              ? json_string(spec_text(it, "Text"))
                              : json_sprintf("the backup does not hold volume %s of node %s",
                                             spec_text(it, "Name"), spec_text(it, "Node")));
    json_object_foreach(p->chosen, name, it)
        note_unlisted_mounts(p, name, it);
    json_array_foreach(p->items, i, it)
        if (spec_get(it, "Census.Unreadable") != NULL)
            json_array_append_new(p->gaps, json_sprintf("the backup lacks the mount ./%s of %s",
                                                        spec_text(it, "Census.Unreadable"),
                                                        spec_text(it, "Name")));
    json_array_foreach(json_get(p->index, "Missing"), i, it) { /* "volume NAME of node HOST" */
        const char *text = json_is_string(it) ? json_string_value(it) : "";
        const char *end = strstr(text, " of node ");
        name = end != NULL ? memrchr(text, ' ', (size_t)(end - text)) : NULL;
        if (name++ == NULL)
            continue;
        CLEANUP(json_decrefp)
        json_t *entry = json_pack("{ss% ss% ss}", "Name", name, (size_t)(end - name), "Service",
                                  name, strchr(name, ':') != NULL ? strcspn(name, ".:") : 0, "Node",
                                  end + strlen(" of node "));
        if (is_concerned(p, entry))
            json_array_append_new(p->gaps, json_sprintf("the backup lacks %s", text));
    }
}

static void note_older_day(struct restore_plan *p)
{
    const char *at = spec_text(p->request, "At");
    if (at[0] != '\0' &&
        spec_time_ns(p->backup, "CreatedAt") / DAY_NS < parse_at(at, &(int64_t){0}) / DAY_NS)
        json_array_append_new(
            p->notes,
            json_sprintf(
                "the data is from %.10s, an older day than --at %s: no backup in between has it",
                spec_text(p->backup, "CreatedAt"), at));
}

/* No task had written to it, so its older copy fits the other data. */
static bool is_unwritten(const struct restore_plan *p, const json_t *item)
{
    return spec_says(restore_find(json_get(p->index, "LeftOut"), "Name", spec_text(item, "Name")),
                     "Storage", "none");
}

/* An incomplete backup refers to older parts of what it could not read. */
static void note_older_parts(struct restore_plan *p)
{
    int64_t newest_ns = 0;
    json_t *item;
    size_t i;
    json_array_foreach(p->items, i, item)
        if (spec_time_ns(item, "TakenAt") > newest_ns)
            newest_ns = spec_time_ns(item, "TakenAt");
    json_array_foreach(p->items, i, item)
        if (spec_time_ns(item, "TakenAt") < spec_time_ns(p->backup, "CreatedAt"))
            json_array_append_new(
                spec_time_ns(item, "TakenAt") < newest_ns && !is_unwritten(p, item) ? p->gaps
                                                                                    : p->notes,
                json_sprintf(
                    "the backup could not read %s, and has only its older copy from %.19sZ",
                    spec_text(item, "Name"), spec_text(item, "TakenAt")));
}

/* How many slots of the service have an item that was copied after `ns`. */
static size_t count_members(const struct restore_plan *p, const char *service, int64_t ns)
{
    CLEANUP(json_decrefp) json_t *members = json_object();
    json_t *item, *user;
    size_t i, k;
    json_array_foreach(p->items, i, item)
        json_array_foreach(json_get(item, "Slots"), k, user)
            if (restore_slot_of(json_string_value(user), service) > 0 &&
                spec_time_ns(item, "TakenAt") > ns)
                json_object_set_new(members, json_string_value(user), json_true());
    return json_object_size(members);
}

static void mark_late_members(struct restore_plan *p)
{
    json_t *item, *mount;
    size_t i, k;
    json_array_foreach(p->items, i, item) {
        json_array_foreach(json_get(item, "Mounts"), k, mount) {
            const char *service = spec_text(mount, "Service");
            if (writes(item, mount) && count_members(p, service, spec_time_ns(item, "TakenAt")) >
                                           count_members(p, service, -1) / 2)
                json_object_set_new(item, "IsLate", json_true());
        }
    }
}

int restore_plan_select(struct restore_plan *p, struct err *e)
{
    CLEANUP(json_decrefp) json_t *rest = json_array();
    json_t *it;
    size_t i;
    p->chosen = json_object();
    p->items = json_array();
    p->gaps = json_array();
    p->notes = json_array();
    json_array_foreach(json_get(p->request, "Names"), i, it)
        if (choose(p, json_string_value(it), e) < 0)
            return e->code;
    json_array_foreach(json_get(p->index, "Volumes"), i, it) {
        if (spec_says(it, "Name", ""))
            return err_set(e, ERR_CORRUPT,
                           "the backup's index has a volume without a name: choose another backup");
        json_t *item = item_of(p, it);
        json_array_append_new(is_named(p, item) ? p->items : rest, item);
    }
    if (keep_together(p, rest, e) < 0)
        return e->code;
    note_omissions(p);
    note_older_day(p);
    note_older_parts(p);
    if (json_object_size(p->chosen) > 0 || !restore_plan_is_copy(p))
        mark_late_members(p);
    return 0;
}

void restore_plan_done(struct restore_plan *p)
{
    json_t *const owned[] = {p->index,  p->state, p->nodes, p->services, p->copies,
                             p->chosen, p->items, p->gaps,  p->notes};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        json_decref(owned[i]);
    *p = (struct restore_plan){.request = p->request};
}
