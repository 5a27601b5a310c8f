/* counts.c - see counts.h. Linear probing, in tables of any size. */
#include "manager/scheduler/views/counts.h"

#include <assert.h>

#include "common/mem.h"

static uint32_t home_of(const struct counters *c, uint32_t key)
{
    uint32_t hash = key * 0x9e3779b1u;
    return (uint32_t)(((uint64_t)hash * c->cap) >> 32);
}

static uint32_t after(const struct counters *c, uint32_t at)
{
    return at + 1 < c->cap ? at + 1 : 0;
}

/* The key's slot, or the free one that it would take. */
static uint32_t find(const struct counters *c, uint32_t key)
{
    uint32_t at = home_of(c, key);
    while (c->slots[at].count != 0 && c->slots[at].key != key)
        at = after(c, at);
    return at;
}

static void resize(struct counters *c)
{
    struct counters old = *c;
    c->cap = old.len + old.len / 5 * 4 + 4;
    c->slots = xcalloc(c->cap, sizeof(*c->slots));
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.slots[i].count != 0)
            c->slots[find(c, old.slots[i].key)] = old.slots[i];
    free(old.slots);
}

/* Moves up the entries that probed past a slot which is free now. */
static void close_gap(struct counters *c, uint32_t gap)
{
    for (uint32_t at = after(c, gap); c->slots[at].count != 0; at = after(c, at)) {
        uint32_t home = home_of(c, c->slots[at].key);
        bool stays = gap < at ? gap < home && home <= at : gap < home || home <= at;
        if (stays)
            continue;
        c->slots[gap] = c->slots[at];
        c->slots[at].count = 0;
        gap = at;
    }
}

uint32_t counters_get(const struct counters *c, uint32_t key)
{
    return c->len > 0 ? c->slots[find(c, key)].count : 0;
}

uint32_t counters_add(struct counters *c, uint32_t key, int64_t by)
{
    if (by == 0)
        return counters_get(c, key);
    if (by > 0 && (uint64_t)(c->len + 1) * 5 > (uint64_t)c->cap * 4)
        resize(c);
    assert(c->cap > 0);
    uint32_t at = find(c, key);
    int64_t count = c->slots[at].count + by;
    assert(count >= 0);
    c->len += c->slots[at].count == 0;
    c->slots[at] = (struct counter){.key = key, .count = (uint32_t)count};
    if (count > 0)
        return (uint32_t)count;
    close_gap(c, at);
    if (--c->len == 0)
        counters_done(c);
    else if (c->len < c->cap / 16)
        resize(c);
    return 0;
}

void counters_done(struct counters *c)
{
    free(c->slots);
    *c = (struct counters){0};
}

void counts_init(struct counts *c)
{
    map_init(&c->services, 0);
    c->last = NULL;
}

static void service_free(void *first)
{
    for (struct spec_counts *spec = first, *next; spec != NULL; spec = next) {
        next = spec->next;
        for (size_t kind = 0; kind < COUNT_KINDS; kind++)
            counters_done(&spec->of[kind]);
        free(spec);
    }
}

void counts_done(struct counts *c)
{
    map_done(&c->services, service_free);
    c->last = NULL;
}

struct spec_counts *counts_of_service(struct counts *c, struct id service_id)
{
    if (c->last == NULL || !id_equal(c->last->service_id, service_id))
        c->last = map_get(&c->services, service_id.b, ID_BYTES);
    return c->last;
}

struct spec_counts *counts_of_spec(struct counts *c, struct id service_id, uint64_t version)
{
    struct spec_counts *first = counts_of_service(c, service_id);
    for (struct spec_counts *spec = first; spec != NULL; spec = spec->next)
        if (spec->version == version)
            return spec;
    c->last = xmalloc(sizeof(*c->last));
    *c->last = (struct spec_counts){.next = first, .service_id = service_id, .version = version};
    (void)map_set(&c->services, service_id.b, ID_BYTES, c->last);
    return c->last;
}

void counts_release(struct counts *c, struct spec_counts *spec)
{
    if (spec->pins > 0)
        return;
    for (size_t kind = 0; kind < COUNT_KINDS; kind++)
        if (spec->of[kind].len > 0)
            return;
    struct spec_counts *first = counts_of_service(c, spec->service_id), **link = &first;
    while (*link != spec)
        link = &(*link)->next;
    *link = spec->next;
    if (first != NULL)
        (void)map_set(&c->services, spec->service_id.b, ID_BYTES, first);
    else
        (void)map_del(&c->services, spec->service_id.b, ID_BYTES);
    c->last = first;
    free(spec);
}
