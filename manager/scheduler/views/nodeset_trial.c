/* nodeset_trial.c - changes of views that are rolled back. See nodeset.h. */
#include "manager/scheduler/views/nodeset.h"

#include <assert.h>

#include "common/mem.h"
#include "manager/store/store.h"

/* A view's resources before the trial first changed them. */
struct saved_view {
    struct node_view *view;
    int64_t free_nano_cpus, free_memory_bytes;
    struct free_generic *generic; /* their kinds are borrowed */
    struct host_port *ports;
    size_t n_ports;
};

struct recount {
    struct node_view *view;
    struct spec_counts *spec;
    enum count_kind kind;
    int32_t by;
};

void nodeset_begin_trial(struct nodeset *set, int64_t now_ns)
{
    assert(!nodeset_is_behind(set));
    set->now_ns = now_ns;
    columns_trim(&set->columns);
}

static void add_count(const struct recount *r, int32_t by)
{
    (void)counters_add(&r->spec->of[r->kind], r->view->index, by);
    r->view->wanted += (uint32_t)(r->kind == COUNT_WANTED ? by : -by);
}

static void restore(const struct saved_view *saved)
{
    struct node_view *v = saved->view;
    v->is_saved = false;
    v->free_nano_cpus = saved->free_nano_cpus;
    v->free_memory_bytes = saved->free_memory_bytes;
    v->n_ports = saved->n_ports;
    if (saved->generic != NULL)
        memcpy(v->generic, saved->generic, v->n_generic * sizeof(*v->generic));
    if (saved->ports != NULL)
        memcpy(v->ports, saved->ports, v->n_ports * sizeof(*v->ports));
    free(saved->generic);
    free(saved->ports);
}

void nodeset_roll_back(struct nodeset *set)
{
    const struct recount *recounts = (const struct recount *)set->recounts.data;
    for (size_t i = set->recounts.len / sizeof(*recounts); i-- > 0;) {
        add_count(&recounts[i], -recounts[i].by);
        recounts[i].spec->pins--;
        counts_release(&set->counts, recounts[i].spec);
    }
    const struct saved_view *saved = (const struct saved_view *)set->saved.data;
    for (size_t i = 0; i < set->saved.len / sizeof(*saved); i++)
        restore(&saved[i]);
    buf_done(&set->recounts);
    buf_done(&set->saved);
}

static void save(struct node_view *v)
{
    if (v->is_saved)
        return;
    v->is_saved = true;
    struct saved_view saved = {.view = v,
                               .free_nano_cpus = v->free_nano_cpus,
                               .free_memory_bytes = v->free_memory_bytes,
                               .n_ports = v->n_ports};
    if (v->n_generic > 0)
        saved.generic = xmemdup(v->generic, v->n_generic * sizeof(*v->generic));
    if (v->n_ports > 0)
        saved.ports = xmemdup(v->ports, v->n_ports * sizeof(*v->ports));
    buf_add(&v->set->saved, &saved, sizeof(saved));
}

static void recount(struct node_view *v, struct spec_counts *spec, enum count_kind kind, int32_t by)
{
    const struct recount r = {.view = v, .spec = spec, .kind = kind, .by = by};
    add_count(&r, by);
    spec->pins++;
    buf_add(&v->set->recounts, &r, sizeof(r));
}

static struct spec_counts *counts_of(const struct node_view *v, const struct spec_version *spec)
{
    return counts_of_spec(&v->set->counts, spec->service_id, spec->version);
}

void nodeset_place(struct node_view *v, const struct spec_version *spec)
{
    nodeset_hold(v, spec->spec);
    nodeset_count(v, spec);
}

void nodeset_count(struct node_view *v, const struct spec_version *spec)
{
    recount(v, counts_of(v, spec), COUNT_WANTED, 1);
}

void nodeset_unplace(struct node_view *v, const struct spec_version *spec)
{
    nodeset_uncount(v, spec);
    nodeset_release(v, spec->spec);
}

bool nodeset_uncount(struct node_view *v, const struct spec_version *spec)
{
    struct spec_counts *c = counts_of(v, spec);
    bool is_counted = /* one that is ending is not */
        counters_get(&c->of[COUNT_WANTED], v->index) > counters_get(&c->of[COUNT_PAIRED], v->index);
    recount(v, c, COUNT_WANTED, is_counted ? -1 : 0);
    return is_counted;
}

void nodeset_count_paired(struct node_view *v, const struct spec_version *spec)
{
    nodeset_count(v, spec);
    recount(v, counts_of(v, spec), COUNT_PAIRED, 1);
}

void nodeset_count_replaced(struct nodeset *set, struct id service_id, int times)
{
    for (struct spec_counts *c = counts_of_service(&set->counts, service_id); c != NULL;
         c = c->next) {
        const struct counters *replaced = &c->of[COUNT_REPLACED];
        for (uint32_t i = 0; i < replaced->cap; i++)
            if (replaced->slots[i].count > 0)
                recount(set->by_index[replaced->slots[i].key], c, COUNT_WANTED,
                        times * (int32_t)replaced->slots[i].count);
        store_add_visits(set->store, replaced->len / 4);
    }
}

static void add_task(struct node_view *v, const TaskSpec *spec, int times)
{
    if (spec->reservations == NULL && spec->n_host_ports == 0)
        return;
    save(v);
    node_view_add_reserved(v, spec, times);
    node_view_add_ports(v, spec, times);
}

void nodeset_hold(struct node_view *v, const TaskSpec *spec)
{
    add_task(v, spec, -1);
}

void nodeset_release(struct node_view *v, const TaskSpec *spec)
{
    add_task(v, spec, 1);
}

void nodeset_hold_ports(struct node_view *v, const TaskSpec *spec)
{
    save(v);
    node_view_add_ports(v, spec, -1);
}

void nodeset_release_ports(struct node_view *v, const TaskSpec *spec)
{
    save(v);
    node_view_add_ports(v, spec, 1);
}

void nodeset_share(struct node_view *v, const TaskSpec *a, const TaskSpec *b)
{
    struct free_resources overlap = node_view_overlap(v, a, b);
    save(v);
    node_view_add_free(v, &overlap, 1);
    free(overlap.generic);
}
