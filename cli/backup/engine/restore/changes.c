/* changes.c - see plan.h: what has changed since a backup, and could keep its data from working.
 *
 * A database's files hold its version, its passwords and its members' names, and they have an
 * owner. Variables and arguments may be passwords, so their values are never shown. */
#include <string.h>

#include "cli/backup/engine/restore/mounts.h"
#include "cli/backup/engine/restore/plan.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define CONTAINER "TaskTemplate.ContainerSpec"

static const struct file_kind {
    const char *noun, *list, *id, *name;
} file_kinds[] = {{"secret", "Secrets", "SecretID", "SecretName"},
                  {"config", "Configs", "ConfigID", "ConfigName"}};

/* `facts` is {subject: [what is compared, whether it may be shown]}. Takes both JSON values. */
enum visibility { HIDDEN, SHOWN };

static void add_fact(json_t *facts, json_t *subject, json_t *value, enum visibility visibility)
{
    json_object_set_new(facts, json_string_value(subject),
                        json_pack("[ob]", value, visibility == SHOWN));
    json_decref(subject);
}

static void add_mounts(json_t *facts, const json_t *container)
{
    json_t *mount;
    size_t i;
    json_array_foreach(json_get(container, "Mounts"), i, mount) {
        const char *source = spec_text(mount, "Source"),
                   *part = spec_text(mount, "VolumeOptions.Subpath");
        add_fact(facts, json_sprintf("the mount at %s", spec_text(mount, "Target")),
                 json_sprintf("%s%s%s%s", source[0] != '\0' ? source : spec_text(mount, "Type"),
                              part[0] != '\0' ? "/" : "", part,
                              json_is_true(json_get(mount, "ReadOnly")) ? ":ro" : ""),
                 SHOWN);
    }
}

static json_t *facts_of(const json_t *spec)
{
    static const struct {
        const char *key, *subject;
        enum visibility visibility;
    } fields[] = {{"Image", "the image", SHOWN},
                  {"User", "the user", SHOWN},
                  {"Hostname", "the hostname", SHOWN},
                  {"Dir", "the working directory", SHOWN},
                  {"Groups", "the list of groups", HIDDEN},
                  {"Command", "the entrypoint", HIDDEN},
                  {"Args", "the command", HIDDEN}};
    const json_t *container = spec_get(spec, CONTAINER);
    json_t *facts = json_object(), *it;
    size_t i;
    add_fact(facts, json_string("the name"), json_string(spec_text(spec, "Name")), SHOWN);
    for (i = 0; i < ARRAY_SIZE(fields); i++) {
        it = json_get(container, fields[i].key);
        if (json_string_length(it) + json_array_size(it) > 0)
            add_fact(facts, json_string(fields[i].subject), json_incref(it),
                     json_is_string(it) ? fields[i].visibility : HIDDEN);
    }
    json_array_foreach(json_get(container, "Env"), i, it) {
        const char *pair = json_is_string(it) ? json_string_value(it) : "";
        add_fact(facts,
                 json_sprintf("the environment variable %.*s", (int)strcspn(pair, "="), pair),
                 json_incref(it), HIDDEN);
    }
    /* The data of an id never changes. */
    for (const struct file_kind *k = file_kinds; k < file_kinds + ARRAY_SIZE(file_kinds); k++)
        json_array_foreach(json_get(container, k->list), i, it)
            add_fact(facts, json_sprintf("the %s %s", k->noun, spec_text(it, k->name)),
                     json_pack("[ss]", spec_text(it, k->id), spec_text(it, "File.Name")), HIDDEN);
    add_mounts(facts, container);
    return facts;
}

static json_t *difference(const char *subject, const json_t *then, const json_t *now)
{
    const char *was = json_string_value(json_array_get(then, 0)),
               *is = json_string_value(json_array_get(now, 0));
    if (json_is_true(json_array_get(then != NULL ? then : now, 1)))
        return json_sprintf("%s was %s and is %s", subject, was != NULL ? was : "not set",
                            is != NULL ? is : "not set");
    return json_sprintf("%s %s", subject,
                        then == NULL  ? "is new"
                        : now == NULL ? "is gone"
                                      : "has changed");
}

static void note_once(struct restore_plan *p, json_t *take)
{
    CLEANUP(json_decrefp) json_t *note = take;
    for (size_t i = 0; i < json_array_size(p->notes); i++)
        if (json_equal(json_array_get(p->notes, i), note))
            return;
    json_array_append(p->notes, note);
}

static void compare(struct restore_plan *p, const json_t *then, const json_t *now)
{
    if (then == NULL || now == NULL)
        return;
    CLEANUP(json_decrefp)
    json_t *before = facts_of(then), *after = facts_of(now), *all = json_copy(before),
           *found = json_array();
    const char *subject;
    json_t *unused;
    json_object_update(all, after);
    json_object_foreach(all, subject, unused)
        if (!json_equal(json_object_get(before, subject), json_object_get(after, subject)))
            json_array_append_new(found, difference(subject, json_object_get(before, subject),
                                                    json_object_get(after, subject)));
    CLEANUP(freep) char *text = json_joined(found, "; ");
    if (text[0] != '\0')
        note_once(p, json_sprintf("service %s has changed since the data was saved, and may not "
                                  "work with it unless you change it back: %s",
                                  spec_text(now, "Name"), text));
}

/* The members of a cluster know how many they are. 0 is a service that is stopped. */
static void compare_replicas(struct restore_plan *p, const json_t *then, const json_t *now)
{
    long long before = spec_number(then, "Mode.Replicated.Replicas"),
              after = spec_number(now, "Mode.Replicated.Replicas");
    if (before != after && before > 0 && after > 0)
        note_once(p,
                  json_sprintf("service %s has %lld replicas, and had %lld when the data was saved",
                               spec_text(now, "Name"), after, before));
}

static const json_t *spec_in(const json_t *services, const char *name)
{
    return json_get(restore_find(services, "Spec.Name", name), "Spec");
}

/* The spec that the service will run with; NULL: it will not exist. */
static const json_t *next_spec(const struct restore_plan *p, const char *name)
{
    const json_t *now = restore_plan_is_copy(p) ? NULL : spec_in(p->services, name);
    return now != NULL ? now : json_object_get(p->chosen, name);
}

static void compare_users(struct restore_plan *p, const json_t *item, const json_t *services)
{
    const json_t *node = restore_find(json_get(p->index, "Nodes"), "ID", spec_text(item, "NodeID"));
    CLEANUP(json_decrefp) json_t *former = restore_mounts_of(services, item, node);
    CLEANUP(json_decrefp)
    json_t *present = restore_plan_is_copy(p) ? NULL : restore_mounts_of(p->services, item, node);
    json_t *mount, *other;
    size_t i, k;
    json_array_foreach(former, i, mount) {
        const char *name = spec_text(mount, "Service");
        const json_t *then = spec_in(services, name);
        compare(p, then, next_spec(p, name));
        compare_replicas(p, then, next_spec(p, name));
        json_array_foreach(present, k, other) /* it may have been renamed */
            if (restore_find(present, "Service", name) == NULL &&
                restore_find(former, "Service", spec_text(other, "Service")) == NULL)
                compare(p, then, spec_in(p->services, spec_text(other, "Service")));
    }
}

void restore_plan_note_changes(struct restore_plan *p, const json_t *origins)
{
    const char *name;
    json_t *it;
    size_t i;
    json_array_foreach(p->items, i, it) {
        const json_t *older = json_object_get(origins, spec_text(it, "Part"));
        compare_users(p, it, older != NULL ? older : json_get(p->state, "Services"));
    }
    /* An application without volumes expects a schema, and may have the key to encrypted columns.
     */
    json_object_foreach(p->chosen, name, it)
        compare(p, it, next_spec(p, name));
}

void restore_plan_note_namesakes(struct restore_plan *p, const json_t *spec, const char *list,
                                 const json_t *present)
{
    const struct file_kind *k = &file_kinds[strcmp(list, file_kinds[0].list) != 0];
    json_t *reference;
    size_t i;
    json_array_foreach(json_get(spec_get(spec, CONTAINER), list), i, reference) {
        const char *versioned = spec_text(reference, k->name);
        CLEANUP(freep) char *name = xstrndup(versioned, strcspn(versioned, "@"));
        const json_t *now = restore_find(present, "Spec.Name", name);
        if (now != NULL && !spec_says(now, "ID", spec_text(reference, k->id)) &&
            !restore_plan_is_copy(p))
            note_once(p, json_sprintf("the %s %s has been replaced since the data was saved: "
                                      "service %s gets the present one, and may not work with it",
                                      k->noun, name, spec_text(spec, "Name")));
    }
}
