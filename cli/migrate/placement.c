/* placement.c - see placement.h. */
#include "cli/migrate/placement.h"

#include <ctype.h>

#include "cli/migrate/host/step.h"
#include "cli/migrate/import/image_pins.h"
#include "cli/migrate/import/objects.h"
#include "cli/migrate/tasks.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define MOUNTS      "Spec.TaskTemplate.ContainerSpec.Mounts"
#define IMAGE       "Spec.TaskTemplate.ContainerSpec.Image"
#define FORCED      "Spec.TaskTemplate.ForceUpdate"
#define CONSTRAINTS "Spec.TaskTemplate.Placement.Constraints"
#define PER_NODE    "Spec.TaskTemplate.Placement.MaxReplicas"
#define REPLICAS    "Spec.Mode.Replicated.Replicas"
#define UPDATES_MAX 3 /* to spread a service's replicas over their nodes */

/* Where a service's data is. */
struct layout {
    const json_t *before; /* the service at the cut-over */
    json_t *data;         /* its "Mounts", and see add_empty_slots(); NULL for a job */
    json_t *image;        /* what it ran, if its tag could name another; NULL for a job */
    bool is_global;
    size_t n_replicas;       /* at the cut-over */
    size_t n_nodes, n_slots; /* that have data */
};

static void layout_done(const struct layout *l)
{
    json_decref(l->data);
}

/* Replicas that had a node each keep it even without data there. On another replica's node they
 * would share its volume, or find its host port taken. `nodes` and `slots` are those with data. */
static void add_empty_slots(struct layout *l, const json_t *tasks, json_t *nodes,
                            const json_t *slots)
{
    CLEANUP(json_decrefp) json_t *empty = json_array();
    size_t i;
    json_t *task;
    json_array_foreach(tasks, i, task) {
        if (!spec_says(task, "ServiceID", spec_text(l->before, "ID")) ||
            !spec_says(task, "Status.State", "running"))
            continue;
        CLEANUP(freep) char *slot = xasprintf("%lld", spec_number(task, "Slot"));
        const char *node = spec_text(task, "NodeID");
        if (json_object_get(slots, slot) != NULL)
            continue;
        json_object_set_new(nodes, node, json_true());
        json_array_append_new(empty,
                              json_pack("{ss sO}", "Node", node, "Slot", json_get(task, "Slot")));
    }
    const size_t n = l->n_slots + json_array_size(empty);
    if (n > l->n_replicas || n != json_object_size(nodes))
        return;
    json_array_extend(l->data, empty);
    l->n_nodes = l->n_slots = n;
}

static struct layout layout_of(const json_t *move, const json_t *service)
{
    CLEANUP(json_decrefp) json_t *nodes = json_object(), *slots = json_object();
    const json_t *before =
        objects_find(spec_get(move, "Swarm.Services"), "ID", spec_text(service, "ID"));
    struct layout l = {.before = before,
                       .is_global = spec_get(before, "Spec.Mode.Global") != NULL,
                       .n_replicas = (size_t)spec_number(before, REPLICAS)};
    if (l.is_global || l.n_replicas > 0) {
        l.image = json_get(before, IMAGE_PIN_DOCKER_KEY);
        l.data =
            json_copy(json_object_get(json_get(move, "Mounts"), spec_text(service, "Spec.Name")));
    }
    for (size_t i = 0; i < json_array_size(l.data); i++) {
        const json_t *data = json_array_get(l.data, i);
        CLEANUP(freep) char *slot = xasprintf("%lld", spec_number(data, "Slot"));
        json_object_set_new(nodes, spec_text(data, "Node"), json_true());
        json_object_set_new(slots, slot, json_true());
    }
    l.n_nodes = json_object_size(nodes);
    l.n_slots = json_object_size(slots);
    if (l.data != NULL && l.n_slots < l.n_replicas)
        add_empty_slots(&l, spec_get(move, "Swarm.Tasks"), nodes, slots);
    return l;
}

/* Then one name serves all tasks, because each node has its own volume of that name. */
static bool has_one_task_per_node(const struct layout *l)
{
    return l->is_global || (l->n_nodes == l->n_replicas && l->n_slots == l->n_replicas);
}

static json_t *find_mount(const json_t *service, const json_t *data)
{
    CLEANUP(freep) char *with_slash = xasprintf("%s/", spec_text(data, "Target"));
    json_t *mount = objects_find(spec_get(service, MOUNTS), "Target", spec_text(data, "Target"));
    return mount != NULL ? mount : objects_find(spec_get(service, MOUNTS), "Target", with_slash);
}

static bool belongs_to_slot(const json_t *service, const json_t *data)
{
    return strstr(spec_text(data, "Source"), ".Task.Slot") != NULL ||
           strstr(spec_text(find_mount(service, data), "Source"), ".Task.Slot") != NULL;
}

/* The service's version keeps the name apart from those of an earlier way back. */
static void name_volume(const json_t *service, json_t *data, bool is_by_slot)
{
    CLEANUP(freep)
    char *name = xasprintf("%s-%lld%.150s", spec_text(service, "Spec.Name"),
                           spec_number(service, "Version.Index"), spec_text(data, "Target"));
    for (char *c = name; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && *c != '_')
            *c = '-';
    spec_set(data, "Source", json_sprintf("%s%s", name, is_by_slot ? ".{{.Task.Slot}}" : ""));
    spec_set(data, "Name",
             is_by_slot ? json_sprintf("%s.%lld", name, spec_number(data, "Slot"))
                        : json_string(name));
}

static bool is_at_rest(const struct layout *l, const json_t *stopped)
{
    for (size_t i = 0; stopped != NULL && i < json_array_size(l->data); i++)
        if (json_object_get(stopped, spec_text(json_array_get(l->data, i), "Node")) == NULL)
            return false;
    return true;
}

/* Under its own name, Docker deletes an anonymous volume when its task leaves the history. */
void placement_name_volumes(json_t *move, const json_t *stopped)
{
    const json_t *services = spec_get(move, "Swarm.Services");
    for (size_t i = 0; i < json_array_size(services); i++) {
        const json_t *service = json_array_get(services, i);
        CLEANUP(layout_done) const struct layout l = layout_of(move, service);
        for (size_t k = 0; k < json_array_size(l.data); k++) {
            json_t *data = json_array_get(l.data, k);
            size_t n_chars = strlen(spec_text(data, "Volume"));
            json_object_del(data, "Source");
            json_object_del(data, "Name");
            if (n_chars == 0 || spec_text(find_mount(service, data), "Source")[0] != '\0')
                continue;
            if (n_chars == ANONYMOUS_NAME_CHARS && is_at_rest(&l, stopped))
                name_volume(service, data, !has_one_task_per_node(&l));
            else if (l.n_replicas == 1 && has_one_task_per_node(&l))
                json_object_set(data, "Source", json_get(data, "Volume"));
        }
    }
}

/* "" if the slot has no data. */
static const char *node_of(const struct layout *l, size_t slot)
{
    for (size_t i = 0; i < json_array_size(l->data); i++)
        if ((size_t)spec_number(json_array_get(l->data, i), "Slot") == slot)
            return spec_text(json_array_get(l->data, i), "Node");
    return "";
}

/* How many of the slots up to `last` have their data on that node. */
static size_t count_slots_on(const struct layout *l, const char *node, size_t last)
{
    size_t n = 0;
    for (size_t slot = 1; slot <= last; slot++)
        n += strcmp(node_of(l, slot), node) == 0;
    return n;
}

static bool has_data_by_slot(const struct layout *l)
{
    for (size_t i = 0; i < json_array_size(l->data); i++)
        if (belongs_to_slot(l->before, json_array_get(l->data, i)))
            return true;
    return false;
}

static bool starts_one_by_one(const struct layout *l)
{
    return !l->is_global && l->n_nodes > 1 && has_data_by_slot(l);
}

/* How many slots can be started one by one. The limit per node forces a slot onto its node only if
 * the other nodes of earlier slots have more replicas than that one. */
static size_t count_placeable(const struct layout *l)
{
    for (size_t slot = 1; slot <= l->n_replicas; slot++) {
        const char *node = node_of(l, slot);
        if (node[0] == '\0')
            return slot - 1;
        const size_t limit = count_slots_on(l, node, slot);
        for (size_t earlier = 1; earlier < slot; earlier++)
            if (count_slots_on(l, node_of(l, earlier), slot) < limit)
                return slot - 1;
    }
    return l->n_replicas;
}

bool placement_is_possible(const json_t *move, const json_t *service)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    if (l.data == NULL || l.is_global)
        return true;
    if (starts_one_by_one(&l) && count_placeable(&l) < l.n_replicas)
        return false;
    return (has_data_by_slot(&l) ? l.n_slots : l.n_nodes) <= l.n_replicas;
}

static void mount_by_name(json_t *service, const json_t *data)
{
    json_t *mount = find_mount(service, data);
    if (json_get(data, "Source") == NULL || spec_text(mount, "Source")[0] != '\0')
        return;
    if (mount == NULL) {
        mount = json_pack("{ss ss}", "Type", "volume", "Target", spec_text(data, "Target"));
        json_array_append_new(spec_array(service, MOUNTS), mount);
    }
    json_object_set(mount, "Source", json_get(data, "Source"));
}

/* Allows the nodes that have data; if it starts one by one, that of its replicas so far. */
static void constrain(const json_t *move, json_t *service, const struct layout *l)
{
    CLEANUP(buf_done) struct buf added = {0};
    const json_t *hosts = json_get(move, "Hosts");
    const size_t n_started = (size_t)spec_number(service, REPLICAS);
    objects_untie(service);
    for (size_t i = 0; json_array_size(hosts) > 1 && i < json_array_size(hosts); i++) {
        const char *node = spec_text(json_array_get(hosts, i), "ID");
        bool has_data = starts_one_by_one(l) && n_started > 0
                            ? count_slots_on(l, node, n_started) > 0
                            : objects_find(l->data, "Node", node) != NULL;
        CLEANUP(freep) char *text = xasprintf("node.id%s%s", has_data ? "==" : "!=", node);
        if (has_data != (l->n_nodes == 1) || objects_list_has(spec_get(service, CONSTRAINTS), text))
            continue;
        json_array_append_new(spec_array(service, CONSTRAINTS), json_string(text));
        buf_addf(&added, "%s;", text);
    }
    if (added.len > 0)
        json_object_set_new(spec_object(service, "Spec.Labels"), OBJECTS_TIES_LABEL,
                            json_string(buf_str(&added)));
}

/* Of the replicas, for each node. The service's own limit may be what keeps two off one volume. */
static json_int_t even_share(const struct layout *l)
{
    const json_int_t own = spec_number(l->before, PER_NODE);
    const json_int_t share = (json_int_t)((l->n_replicas - 1) / l->n_nodes) + 1;
    return own > 0 && own < share ? own : share;
}

bool placement_tie(const json_t *move, json_t *service)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    CLEANUP(json_decrefp) json_t *old = json_deep_copy(service);
    if (l.image != NULL)
        spec_set(service, IMAGE, json_copy(l.image));
    for (size_t i = 0; i < json_array_size(l.data); i++)
        mount_by_name(service, json_array_get(l.data, i));
    if (starts_one_by_one(&l))
        spec_set(service, REPLICAS, json_integer(0));
    else if (l.n_nodes > 1 && l.n_replicas > 1) /* or they gather on the node that returns first */
        spec_set(service, PER_NODE, json_integer(even_share(&l)));
    if (l.data != NULL && !l.is_global)
        constrain(move, service, &l);
    if (json_equal(old, service))
        return false;
    spec_set(service, "Spec.UpdateConfig",
             json_pack("{si ss ss}", "Parallelism", 0, "Order", "stop-first", "FailureAction",
                       "continue"));
    return true;
}

const char *placement_home(const json_t *move, const json_t *service)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    CLEANUP(json_decrefp) json_t *named = json_deep_copy(service);
    for (size_t i = 0; i < json_array_size(l.data); i++)
        mount_by_name(named, json_array_get(l.data, i));
    if (l.n_nodes != 1 || !json_equal(named, service))
        return NULL;
    return spec_text(json_array_get(l.data, 0), "Node");
}

static bool is_wanted_by(const json_t *task, const json_t *service)
{
    return spec_says(task, "ServiceID", spec_text(service, "ID")) &&
           (spec_says(task, "DesiredState", "running") || spec_says(task, "DesiredState", "ready"));
}

/* A replica need not be healthy before the next one starts: it may wait for its peers. */
static bool start_next_slot(const json_t *move, json_t *service, const json_t *tasks,
                            const struct layout *l)
{
    const size_t slot = (size_t)spec_number(service, REPLICAS) + 1;
    size_t i, n_placed = 0;
    json_t *task;
    json_array_foreach(tasks, i, task)
        n_placed += is_wanted_by(task, service) && json_get(task, "NodeID") != NULL;
    if (n_placed != slot - 1 || slot > count_placeable(l))
        return false;
    spec_set(service, REPLICAS, json_integer((json_int_t)slot));
    spec_set(service, PER_NODE,
             json_integer((json_int_t)count_slots_on(l, node_of(l, slot), slot)));
    constrain(move, service, l);
    return true;
}

bool placement_advance(const json_t *move, json_t *service, const json_t *tasks, const json_t *lost)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    if (starts_one_by_one(&l))
        return start_next_slot(move, service, tasks, &l);
    /* The limit per node can leave one node without a replica. An update spreads them again. */
    if (l.n_nodes < 2 || l.n_nodes > l.n_replicas ||
        spec_number(service, FORCED) >= spec_number(l.before, FORCED) + UPDATES_MAX ||
        tasks_count(service, tasks, TASKS_CURRENT) != l.n_replicas ||
        placement_check(move, service, tasks, lost, NULL) == 0)
        return false;
    spec_set(service, FORCED, json_integer(spec_number(service, FORCED) + 1));
    return true;
}

static void restore(json_t *service, const struct layout *l, const char *path)
{
    if (spec_get(l->before, path) != NULL)
        spec_set(service, path, json_deep_copy(spec_get(l->before, path)));
    else
        spec_remove(service, path);
}

static bool differs(const json_t *a, const json_t *b)
{
    return a != b && !json_equal(a, b);
}

bool placement_settle(const json_t *move, json_t *service, const json_t *tasks)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    CLEANUP(json_decrefp) json_t *old = json_deep_copy(service);
    if (l.data == NULL && l.image == NULL)
        return false;
    /* Two tasks must not share a volume that each had for itself. */
    const bool is_renamed = differs(spec_get(service, MOUNTS), spec_get(l.before, MOUNTS));
    restore(service, &l, "Spec.UpdateConfig");
    if (is_renamed && spec_says(service, "Spec.UpdateConfig.Order", "start-first"))
        spec_set(service, "Spec.UpdateConfig.Order", json_string("stop-first"));
    if (!(is_renamed && has_one_task_per_node(&l)) &&
        tasks_count(service, tasks, TASKS_CURRENT) >= (size_t)spec_number(service, REPLICAS))
        restore(service, &l, PER_NODE);
    return !json_equal(old, service);
}

bool placement_has_untied_task(const json_t *move, const json_t *service, const json_t *tasks)
{
    static const char *const ties[] = {"ContainerSpec.Mounts", "Placement.Constraints",
                                       "Placement.MaxReplicas", "ContainerSpec.Image"};
    const json_t *wanted = spec_get(service, "Spec.TaskTemplate");
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    size_t i;
    json_t *task;
    json_array_foreach(tasks, i, task) {
        if ((l.data == NULL && l.image == NULL) || !is_wanted_by(task, service) ||
            json_get(task, "NodeID") != NULL)
            continue;
        for (size_t k = 0; k < ARRAY_SIZE(ties); k++)
            if (starts_one_by_one(&l) ||
                differs(spec_get(json_get(task, "Spec"), ties[k]), spec_get(wanted, ties[k])))
                return true;
    }
    return false;
}

int placement_check(const json_t *move, const json_t *service, const json_t *tasks,
                    const json_t *lost, struct err *e)
{
    CLEANUP(layout_done) const struct layout l = layout_of(move, service);
    for (size_t i = 0; i < json_array_size(l.data); i++) {
        const json_t *data = json_array_get(l.data, i);
        const char *node = spec_text(data, "Node");
        if (json_object_get(lost, node) != NULL ||
            (l.is_global && !tasks_has_one_on(service, spec_get(move, "Swarm.Tasks"), node)))
            continue;
        int rv = tasks_check_on(json_get(move, "Swarm"), service, tasks, node,
                                belongs_to_slot(service, data) ? spec_number(data, "Slot") : 0, e);
        if (rv < 0)
            return rv;
    }
    const size_t n_started = (size_t)spec_number(service, REPLICAS);
    if (starts_one_by_one(&l) && n_started < l.n_replicas)
        return err_set(e, ERR_PRECONDITION, "%s is scaled down to %zu of its %zu replicas",
                       spec_text(service, "Spec.Name"), n_started, l.n_replicas);
    return 0;
}
