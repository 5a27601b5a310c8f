/* nodeset.c - see nodeset.h. */
#include "manager/scheduler/nodeset.h"

#include <assert.h>

#include "common/mem.h"
#include "manager/store/rules/attachment.h"
#include "manager/store/rules/succession.h"
#include "manager/store/store.h"
#include "proto/task_state.h"

void nodeset_init(struct nodeset *set, const struct store *store)
{
    *set = (struct nodeset){.store = store, .members_dirty = true};
    map_init(&set->by_id, 0);
}

/* All that the node has is free. `r` NULL: it has nothing. */
static void reset_generic(struct node_view *v, const Resources *r)
{
    while (v->n_generic > 0)
        free(v->generic[--v->n_generic].kind);
    free(STEAL(v->generic));
    if (r == NULL || r->n_generic == 0)
        return;
    v->generic = xcalloc(r->n_generic, sizeof(*v->generic));
    for (size_t i = 0; i < r->n_generic; i++)
        v->generic[v->n_generic++] =
            (struct free_generic){xstrdup(r->generic[i]->kind), r->generic[i]->count};
}

static struct free_generic *find_generic(const struct node_view *v, const char *kind)
{
    for (size_t i = 0; i < v->n_generic; i++)
        if (strcmp(v->generic[i].kind, kind) == 0)
            return &v->generic[i];
    return NULL;
}

/* `times`: -1 for a task that comes, 1 for one that goes. */
static void count_generic(struct node_view *v, const Resources *reserved, int times)
{
    for (size_t i = 0; i < reserved->n_generic; i++) {
        struct free_generic *g = find_generic(v, reserved->generic[i]->kind);
        if (g != NULL)
            g->count += times * reserved->generic[i]->count;
    }
}

static void view_free(void *p)
{
    struct node_view *v = p;
    if (v == NULL)
        return;
    reset_generic(v, NULL);
    free(v->on_node);
    free(v->ports);
    free(v);
}

void nodeset_done(struct nodeset *set)
{
    map_done(&set->by_id, view_free);
    free(set->views);
    *set = (struct nodeset){0};
}

struct node_view *nodeset_find(const struct nodeset *set, struct id node_id)
{
    return map_get(&set->by_id, node_id.b, ID_BYTES);
}

void nodeset_mark(struct nodeset *set, struct id node_id)
{
    struct node_view *v = nodeset_find(set, node_id);
    bool exists = store_node(set->store, node_id) != NULL;
    if (v != NULL)
        v->dirty = true;
    if ((v != NULL) != exists)
        set->members_dirty = true;
}

void nodeset_mark_all(struct nodeset *set)
{
    set->members_dirty = true;
    for (size_t i = 0; i < set->n; i++)
        set->views[i]->dirty = true;
}

static int compare_on_node(const struct on_node *a, struct id service_id, uint64_t version)
{
    int by_service = id_compare(a->service_id, service_id);
    if (by_service != 0)
        return by_service;
    return a->spec_version < version ? -1 : a->spec_version > version ? 1 : 0;
}

/* The first entry that is not below. */
static size_t on_node_from(const struct node_view *v, struct id service_id, uint64_t version)
{
    size_t low = 0, high = v->n_on_node;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (compare_on_node(&v->on_node[mid], service_id, version) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static struct on_node *on_node_of(struct node_view *v, const struct spec_version *spec)
{
    size_t at = on_node_from(v, spec->service_id, spec->version);
    if (at < v->n_on_node && compare_on_node(&v->on_node[at], spec->service_id, spec->version) == 0)
        return &v->on_node[at];
    if (v->n_on_node == v->cap_on_node) {
        v->cap_on_node = v->cap_on_node == 0 ? 4 : 2 * v->cap_on_node;
        v->on_node = xreallocarray(v->on_node, v->cap_on_node, sizeof(*v->on_node));
    }
    memmove(v->on_node + at + 1, v->on_node + at, (v->n_on_node - at) * sizeof(*v->on_node));
    v->n_on_node++;
    v->on_node[at] =
        (struct on_node){.service_id = spec->service_id, .spec_version = spec->version};
    return &v->on_node[at];
}

void nodeset_hold(struct node_view *v, const TaskSpec *spec)
{
    if (spec->reservations != NULL) {
        v->free_nano_cpus -= spec->reservations->nano_cpus;
        v->free_memory_bytes -= spec->reservations->memory_bytes;
        count_generic(v, spec->reservations, -1);
    }
    nodeset_hold_ports(v, spec);
}

void nodeset_hold_ports(struct node_view *v, const TaskSpec *spec)
{
    for (size_t i = 0; i < spec->n_host_ports; i++) {
        const PortConfig *p = spec->host_ports[i];
        if (p->published_port == 0)
            continue;
        if (v->n_ports == v->cap_ports) {
            v->cap_ports = v->cap_ports == 0 ? 4 : 2 * v->cap_ports;
            v->ports = xreallocarray(v->ports, v->cap_ports, sizeof(*v->ports));
        }
        v->ports[v->n_ports++] = (struct host_port){.port = (uint16_t)p->published_port,
                                                    .protocol = (uint8_t)p->protocol};
    }
}

void nodeset_place(struct node_view *v, const struct spec_version *spec)
{
    nodeset_hold(v, spec->spec);
    nodeset_count(v, spec);
}

void nodeset_count(struct node_view *v, const struct spec_version *spec)
{
    on_node_of(v, spec)->wanted++;
    v->wanted++;
}

void nodeset_unplace(struct node_view *v, const struct spec_version *spec)
{
    nodeset_uncount(v, spec);
    nodeset_release(v, spec->spec);
}

void nodeset_uncount(struct node_view *v, const struct spec_version *spec)
{
    struct on_node *on = on_node_of(v, spec);
    v->dirty = true;
    if (on->wanted > 0) { /* one that is ending was not counted */
        on->wanted--;
        v->wanted--;
    }
}

void nodeset_count_paired(struct node_view *v, const struct spec_version *spec)
{
    on_node_of(v, spec)->paired++;
}

void nodeset_release(struct node_view *v, const TaskSpec *t)
{
    v->dirty = true;
    if (t->reservations != NULL) {
        v->free_nano_cpus += t->reservations->nano_cpus;
        v->free_memory_bytes += t->reservations->memory_bytes;
        count_generic(v, t->reservations, 1);
    }
    nodeset_release_ports(v, t);
}

void nodeset_release_ports(struct node_view *v, const TaskSpec *t)
{
    for (size_t i = 0; i < t->n_host_ports; i++) {
        size_t k = 0;
        while (k < v->n_ports && (v->ports[k].port != t->host_ports[i]->published_port ||
                                  v->ports[k].protocol != t->host_ports[i]->protocol))
            k++;
        if (k < v->n_ports)
            v->ports[k] = v->ports[--v->n_ports];
    }
}

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

void nodeset_share(struct node_view *v, const TaskSpec *a, const TaskSpec *b)
{
    const Resources *x = a->reservations, *y = b->reservations;
    if (x == NULL || y == NULL)
        return;
    v->free_nano_cpus += least(x->nano_cpus, y->nano_cpus);
    v->free_memory_bytes += least(x->memory_bytes, y->memory_bytes);
    for (size_t i = 0; i < x->n_generic; i++) {
        struct free_generic *g = find_generic(v, x->generic[i]->kind);
        for (size_t k = 0; g != NULL && k < y->n_generic; k++)
            if (strcmp(g->kind, y->generic[k]->kind) == 0)
                g->count += least(x->generic[i]->count, y->generic[k]->count);
    }
}

/* A held task and its predecessor on the same node never run together: they count as one. */
static void merge_pairs(const struct store *s, struct node_view *v)
{
    for (const struct task *t = store_tasks_on(s, v->id); t != NULL; t = store_next_of_node(s, t)) {
        const struct task *old =
            task_state_holds_resources(task_state(t)) ? succession_predecessor(s, t) : NULL;
        if (old == NULL || !id_equal(old->node_id, v->id))
            continue;
        nodeset_uncount(v, old->spec);
        nodeset_count_paired(v, old->spec);
        nodeset_share(v, old->spec->spec, t->spec->spec);
    }
}

static bool is_recent_failure(const struct task *t, int64_t now_ns)
{
    return (t->state == TASK_STATE__FAILED || t->state == TASK_STATE__REJECTED) &&
           t->status_at_ns > now_ns - NODE_FAILURES_WINDOW_NS;
}

static void view_compute(const struct store *s, struct node_view *v, int64_t now_ns)
{
    const NodeDescription *d = v->o->description;
    const Resources *r = d != NULL ? d->resources : NULL;
    v->free_nano_cpus = r != NULL ? r->nano_cpus : 0;
    v->free_memory_bytes = r != NULL ? r->memory_bytes : 0;
    reset_generic(v, r);
    v->wanted = 0;
    v->n_on_node = v->n_ports = 0;
    bool has_held = false;
    for (const struct task *t = store_tasks_on(s, v->id); t != NULL; t = store_next_of_node(s, t)) {
        if (task_is_attachment(t))
            continue;
        if (task_state_holds_resources(task_state(t))) {
            nodeset_hold(v, t->spec->spec);
            has_held = has_held || task_is_held(t);
            if (t->desired <= TASK_STATE__COMPLETE) {
                on_node_of(v, t->spec)->wanted++;
                v->wanted++;
            }
        } else if (is_recent_failure(t, now_ns)) {
            on_node_of(v, t->spec)->failures++;
        }
    }
    if (has_held)
        merge_pairs(s, v);
    v->dirty = false;
}

/* Adds views of new nodes and drops those of nodes that went; all stay sorted by id. */
static void refresh_members(struct nodeset *set)
{
    struct map old = set->by_id;
    map_init(&set->by_id, 0);
    set->views = xreallocarray(set->views, store_node_count(set->store) + 1, sizeof(*set->views));
    set->n = 0;
    for (const struct node *n = store_next_node(set->store, NULL); n != NULL;
         n = store_next_node(set->store, n)) {
        struct node_view *v = map_del(&old, n->id.b, ID_BYTES);
        if (v == NULL) {
            v = xcalloc(1, sizeof(*v));
            v->id = n->id;
            v->set = set;
            v->dirty = true;
        }
        (void)map_set(&set->by_id, n->id.b, ID_BYTES, v);
        set->views[set->n++] = v;
    }
    map_done(&old, view_free);
    set->members_dirty = false;
}

void nodeset_refresh(struct nodeset *set, int64_t now_ns)
{
    if (set->members_dirty)
        refresh_members(set);
    for (size_t i = 0; i < set->n; i++) {
        struct node_view *v = set->views[i];
        const struct node *n = store_node(set->store, v->id);
        assert(n != NULL);
        v->o = n->o;
        if (v->dirty)
            view_compute(set->store, v, now_ns);
    }
}

const char *node_view_name(const struct node_view *v)
{
    return v->o->description != NULL ? v->o->description->hostname : "a node without a name";
}

uint32_t node_view_wanted(const struct node_view *v, struct id service_id, uint64_t version)
{
    uint32_t wanted = 0;
    for (size_t at = on_node_from(v, service_id, version);
         at < v->n_on_node && id_equal(v->on_node[at].service_id, service_id) &&
         (version == 0 || v->on_node[at].spec_version == version);
         at++)
        wanted += v->on_node[at].wanted + (version != 0 ? v->on_node[at].paired : 0);
    return wanted;
}

int64_t node_view_free_generic(const struct node_view *v, const char *kind)
{
    const struct free_generic *g = find_generic(v, kind);
    return g != NULL ? g->count : 0;
}

bool node_view_fails(const struct node_view *v, const struct spec_version *spec)
{
    size_t at = on_node_from(v, spec->service_id, spec->version);
    return at < v->n_on_node &&
           compare_on_node(&v->on_node[at], spec->service_id, spec->version) == 0 &&
           v->on_node[at].failures >= NODE_FAILURES_MAX;
}

bool node_view_has_port(const struct node_view *v, const PortConfig *port)
{
    for (size_t i = 0; i < v->n_ports; i++)
        if (v->ports[i].port == port->published_port && v->ports[i].protocol == port->protocol)
            return true;
    return false;
}

char *node_view_port_user(const struct node_view *v, const PortConfig *port)
{
    const struct nodeset *set = v->set;
    return set != NULL && set->port_user != NULL ? set->port_user(set->port_user_arg, v->id, port)
                                                 : NULL;
}
