/* prune.c - see prune.h. */
#include "agent/swarm-build/cache/prune.h"

#include "agent/swarm-build/cache/snapshots.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/time_units.h"

#define GIB (INT64_C(1) << 30)

static int64_t number_of(const json_t *j, const char *key)
{
    return json_integer_value(json_object_get(j, key));
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static bool is_in_use(const struct cache *c, const struct cache_record *r)
{
    return r->n_users > 0 || (r->has_layer && snapshots_use(c->snapshots, &r->layer.chain));
}

static bool is_shared(const struct cache_record *r, const json_t *image_layers)
{
    return r->has_layer && json_object_get(image_layers, r->layer.chain.hex) != NULL;
}

/* NULL if the filters do not select it. */
static json_t *select_view(const struct cache *c, const struct cache_record *r,
                           const json_t *filters, const json_t *image_layers)
{
    json_t *view = cache_record_view(r, is_in_use(c, r), is_shared(r, image_layers));
    if (cache_record_matches(view, filters, NULL) == 1)
        return view;
    json_decref(view);
    return NULL;
}

json_t *cache_list(const struct cache *c, const json_t *filters, const json_t *image_layers)
{
    json_t *views = json_array();
    LIST_FOR_EACH(r, &c->records, struct cache_record, link) {
        json_t *view = select_view(c, r, filters, image_layers);
        if (view != NULL)
            json_array_append_new(views, view);
    }
    return views;
}

/* ---- pruning ---- */

struct pruning {
    struct cache *cache;
    const json_t *image_layers;
    struct cache_record **order; /* NULL where one was removed */
    size_t n;
    int64_t bytes, free_bytes; /* without shared layers */
    json_t *removed;
};

/* The steps of one build were used at the same moment. The last goes first, because it is of no use
 * without those before it. */
static int by_last_use(const void *a, const void *b)
{
    const struct cache_record *x = *(struct cache_record *const *)a;
    const struct cache_record *y = *(struct cache_record *const *)b;
    if (x->used_ns != y->used_ns)
        return x->used_ns < y->used_ns ? -1 : 1;
    return (x->created_ns < y->created_ns) - (x->created_ns > y->created_ns);
}

static bool is_satisfied(const struct pruning *p, const json_t *rule)
{
    int64_t reserved = number_of(rule, "reserved"), max_used = number_of(rule, "max_used");
    int64_t min_free = number_of(rule, "min_free"), max_records = number_of(rule, "max_records");
    if (max_records > 0)
        return p->cache->n_records <= (size_t)max_records;
    if (reserved > 0 && p->bytes <= reserved)
        return true;
    return (max_used > 0 || min_free > 0) && (max_used == 0 || p->bytes <= max_used) &&
           p->free_bytes >= min_free;
}

static void apply(struct pruning *p, const json_t *rule)
{
    int64_t unused_for_ns = number_of(rule, "unused_for_ns");
    int64_t now_ns = loop_wall_ns(p->cache->loop);
    for (size_t i = 0; i < p->n && !is_satisfied(p, rule); i++) {
        const struct cache_record *r = p->order[i];
        if (r == NULL || is_in_use(p->cache, r) ||
            (unused_for_ns > 0 && now_ns - r->used_ns < unused_for_ns))
            continue;
        bool frees_space = !is_shared(r, p->image_layers);
        json_t *view =
            frees_space || json_is_true(json_object_get(rule, "all"))
                ? select_view(p->cache, r, json_object_get(rule, "filters"), p->image_layers)
                : NULL;
        if (view == NULL)
            continue;
        json_array_append_new(p->removed, view);
        p->bytes -= frees_space ? r->bytes : 0;
        p->free_bytes += frees_space ? r->bytes : 0;
        cache_remove(p->cache, STEAL(p->order[i]));
    }
}

json_t *cache_prune(struct cache *c, const json_t *rules, const json_t *image_layers,
                    int64_t free_bytes)
{
    struct pruning p = {.cache = c,
                        .image_layers = image_layers,
                        .order = xcalloc(c->n_records + 1, sizeof(*p.order)),
                        .free_bytes = free_bytes,
                        .removed = json_array()};
    LIST_FOR_EACH(r, &c->records, struct cache_record, link) {
        p.order[p.n++] = r;
        p.bytes += is_shared(r, image_layers) ? 0 : r->bytes;
    }
    qsort(p.order, p.n, sizeof(*p.order), by_last_use);
    for (size_t i = 0; i < json_array_size(rules); i++)
        apply(&p, json_array_get(rules, i));
    free(p.order);
    return p.removed;
}

/* Shaped like Docker's: what is cheap to get again goes after two days, the rest after sixty, and
 * then whatever exceeds the limits. */
static json_t *default_rules(const json_t *settings, const struct disk_space *disk)
{
    json_int_t reserved = number_of(settings, "reserved");
    json_int_t max_used = number_of(settings, "max_used");
    json_int_t min_free = number_of(settings, "min_free");
    if (reserved == 0 && max_used == 0 && min_free == 0) {
        reserved = smaller((int64_t)disk->bytes / 10, 10 * GIB);
        max_used = smaller((int64_t)disk->bytes / 10 * 8, 100 * GIB);
        min_free = (int64_t)disk->bytes / 5;
    }
    return json_pack("[{s:[s s] s:I s:I} {s:I s:I} {s:I s:I s:I}]", "filters", "type==source.local",
                     "type==exec.cachemount", "unused_for_ns", (json_int_t)(2 * DAY_NS), "max_used",
                     (json_int_t)(reserved > 0 ? reserved : GIB / 2), "unused_for_ns",
                     (json_int_t)(60 * DAY_NS), "reserved", reserved, "reserved", reserved,
                     "max_used", max_used, "min_free", min_free);
}

json_t *cache_gc_rules(const json_t *settings, const struct disk_space *disk)
{
    json_t *policy = json_object_get(settings, "policy");
    json_t *rules = !json_is_true(json_object_get(settings, "gc")) ? json_array()
                    : json_array_size(policy) > 0                  ? json_copy(policy)
                                                                   : default_rules(settings, disk);
    json_array_append_new(rules,
                          json_pack("{s:b s:i}", "all", true, "max_records", CACHE_RECORDS_MAX));
    return rules;
}
