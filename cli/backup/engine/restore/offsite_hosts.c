/* offsite_hosts.c - see offsite_hosts.h. */
#include "cli/backup/engine/restore/offsite_hosts.h"

#include <string.h>
#include <strings.h>

#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define CONSTRAINTS "TaskTemplate.Placement.Constraints"

/* How a node is named: in a constraint, in a template, in the index, and in GET /nodes. */
static const struct naming {
    const char *key, *field, *old_path, *new_path;
} namings[] = {{"node.id", ".Node.ID", "Old.ID", "New.ID"},
               {"node.hostname", ".Node.Hostname", "Old.Hostname", "New.Description.Hostname"}};

/* The only ready node with this id or hostname. */
static json_t *find_ready(const json_t *nodes, const char *word)
{
    json_t *node, *found = NULL;
    size_t i, count = 0;
    json_array_foreach(nodes, i, node) {
        if (spec_says(node, "Status.State", "ready") &&
            (spec_says(node, "ID", word) || spec_says(node, "Description.Hostname", word))) {
            found = node;
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

static json_t *find_earlier_choice(const json_t *nodes, const json_t *old)
{
    CLEANUP(freep) char *label = xasprintf(OFFSITE_PROGRESS_LABEL "%s", spec_text(old, "ID"));
    json_t *node;
    size_t i;
    json_array_foreach(nodes, i, node)
        if (spec_says(node, "Status.State", "ready") &&
            json_object_get(spec_get(node, "Spec.Labels"), label) != NULL)
            return node;
    return NULL;
}

static int apply_choice(json_t *pairs, const json_t *nodes, const char *choice, struct err *e)
{
    const char *equals = strchr(choice, '=');
    if (equals == NULL)
        return err_set(e, ERR_INVALID, "write OLD=NEW, each a hostname or a node's id");
    CLEANUP(freep) char *old = xstrndup(choice, (size_t)(equals - choice));
    json_t *pair;
    size_t i, count = 0;
    json_array_foreach(pairs, i, pair) {
        if (!spec_says(pair, "Old.ID", old) && !spec_says(pair, "Old.Hostname", old))
            continue;
        json_t *chosen = find_ready(nodes, equals + 1);
        json_t *earlier = find_earlier_choice(nodes, json_get(pair, "Old"));
        if (earlier != NULL && earlier != chosen)
            return err_set(e, ERR_PRECONDITION, "%s has taken the place of %s already",
                           spec_text(earlier, "Description.Hostname"), old);
        if (chosen != NULL)
            json_object_set(pair, "New", chosen);
        else
            json_object_del(pair, "New"); /* it has not joined yet */
        count++;
    }
    return count > 0 ? 0 : err_set(e, ERR_NOT_FOUND, "the backup has no lost node %s", old);
}

/* The caller's. A task may still have waited for the volume of a node that was removed. */
static json_t *old_nodes(const json_t *index)
{
    json_t *all = json_array(), *volume;
    size_t i;
    json_array_extend(all, json_get(index, "Nodes"));
    json_array_foreach(json_get(index, "Volumes"), i, volume) {
        const char *id = spec_text(volume, "NodeID");
        size_t k = 0;
        while (k < json_array_size(all) && !spec_says(json_array_get(all, k), "ID", id))
            k++;
        if (k == json_array_size(all))
            json_array_append_new(all, json_pack("{ss ss sb}", "ID", id, "Hostname",
                                                 spec_text(volume, "Node"), "IsRemoved", true));
    }
    return all;
}

int offsite_hosts_match(const json_t *index, const json_t *nodes, const json_t *choices,
                        json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *pairs = json_array(), *old = old_nodes(index);
    json_t *item;
    size_t i;
    json_array_foreach(old, i, item) {
        if (find_ready(nodes, spec_text(item, "ID")) != NULL)
            continue;
        json_t *heir = find_earlier_choice(nodes, item);
        if (heir == NULL)
            heir = find_ready(nodes, spec_text(item, "Hostname"));
        json_array_append_new(pairs, json_pack("{sO sO*}", "Old", item, "New", heir));
    }
    json_array_foreach(choices, i, item)
        if (apply_choice(pairs, nodes, json_string_value(item), e) < 0)
            return err_wrap(e, "--replace %s", json_string_value(item));
    *ret = STEAL(pairs);
    return 0;
}

static char *without_blanks(const char *text)
{
    char *bare = xstrdup(text != NULL ? text : "");
    size_t len = 0;
    for (const char *c = bare; *c != '\0'; c++)
        if (*c != ' ' && *c != '\t')
            bare[len++] = *c;
    bare[len] = '\0';
    return bare;
}

/* The operator's first character if the constraint compares `key` with `value`; else 0. */
static char compares(const char *constraint, const char *key, const char *value)
{
    CLEANUP(freep) char *bare = without_blanks(constraint), *bare_value = without_blanks(value);
    size_t len = strlen(bare), key_len = strlen(key);
    if (len < key_len + 2 || strncasecmp(bare, key, key_len) != 0 || bare[key_len + 1] != '=' ||
        strcasecmp(bare + key_len + 2, bare_value) != 0)
        return 0;
    return bare[key_len];
}

static bool asks_for(const char *constraint, const json_t *old)
{
    const char *name;
    json_t *value;
    json_object_foreach(json_get(old, "Labels"), name, value) {
        CLEANUP(freep) char *key = xasprintf("node.labels.%s", name);
        if (json_is_string(value) && compares(constraint, key, json_string_value(value)) == '=')
            return true;
    }
    return compares(constraint, "node.id", spec_text(old, "ID")) == '=' ||
           compares(constraint, "node.hostname", spec_text(old, "Hostname")) == '=';
}

bool offsite_hosts_is_shared(const json_t *entry)
{
    return spec_says(entry, "Kind", "file-server") ||
           (spec_says(entry, "Kind", "host") && spec_says(entry, "Storage", "shared"));
}

bool offsite_hosts_need(const json_t *index, const json_t *services, const json_t *old)
{
    json_t *item, *constraint;
    size_t i, k;
    json_array_foreach(json_get(index, "Volumes"), i, item)
        if (spec_says(item, "NodeID", spec_text(old, "ID")) && !offsite_hosts_is_shared(item))
            return true;
    json_array_foreach(services, i, item)
        json_array_foreach(spec_get(item, "Spec." CONSTRAINTS), k, constraint)
            if (asks_for(json_string_value(constraint), old))
                return true;
    return false;
}

static bool replaces_several(const json_t *pairs, const json_t *pair)
{
    json_t *other;
    size_t i;
    json_array_foreach(pairs, i, other)
        if (other != pair && json_get(other, "New") == json_get(pair, "New"))
            return true;
    return false;
}

/* NULL: it stays. A host that replaces several is not excluded for the sake of one of them. */
static json_t *rewritten(const json_t *pairs, const char *constraint)
{
    json_t *pair;
    size_t i;
    json_array_foreach(pairs, i, pair) {
        for (const struct naming *n = namings; n < namings + ARRAY_SIZE(namings); n++) {
            const char *old = spec_text(pair, n->old_path), *now = spec_text(pair, n->new_path);
            char op = compares(constraint, n->key, old);
            if (now[0] != '\0' && strcasecmp(old, now) != 0 &&
                (op == '=' || (op == '!' && !replaces_several(pairs, pair))))
                return json_sprintf("%s%c=%s", n->key, op, now);
        }
    }
    return NULL;
}

bool offsite_hosts_rewrite(const json_t *pairs, json_t *spec)
{
    json_t *constraints = spec_get(spec, CONSTRAINTS);
    bool is_changed = false;
    for (size_t i = 0; i < json_array_size(constraints); i++) {
        json_t *now = rewritten(pairs, json_string_value(json_array_get(constraints, i)));
        if (now != NULL)
            is_changed = json_array_set_new(constraints, i, now) == 0;
    }
    return is_changed;
}

/* NULL: the template `source` does not put the node into this name. */
static char *renamed(const json_t *pair, const char *source, const char *name)
{
    size_t fixed = strcspn(source, "{");
    for (const struct naming *n = namings; n < namings + ARRAY_SIZE(namings); n++) {
        const char *old = spec_text(pair, n->old_path);
        const char *at = strstr(source, n->field) != NULL && strncmp(source, name, fixed) == 0
                             ? strstr(name + fixed, old)
                             : NULL;
        if (at != NULL)
            return xasprintf("%.*s%s%s", (int)(at - name), name, spec_text(pair, n->new_path),
                             at + strlen(old));
    }
    return NULL;
}

char *offsite_hosts_volume_name(const json_t *pair, const json_t *services, const char *name)
{
    CLEANUP(freep) char *found = NULL;
    json_t *service, *mount;
    size_t i, k;
    json_array_foreach(services, i, service) {
        json_array_foreach(spec_get(service, "Spec.TaskTemplate.ContainerSpec.Mounts"), k, mount) {
            if (spec_says(mount, "Source", name))
                return xstrdup(name);
            if (found == NULL)
                found = renamed(pair, spec_text(mount, "Source"), name);
        }
    }
    return found != NULL ? STEAL(found) : xstrdup(name);
}
