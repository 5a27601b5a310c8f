/* tasks.c - see tasks.h. */
#include "manager/store/objects/tasks.h"

#include <assert.h>

#include "common/map_prefetch.h"
#include "common/mem.h"
#include "manager/store/objects/addresses.h"
#include "manager/store/objects/container_id.h"
#include "manager/store/objects/shared.h"

#define FREE_SHARE         32 /* rows are reused once one in so many is free, which bounds the search */
#define PREFETCH_TASKS_MIN 4096 /* fewer stay in the cache */

void tasks_init(struct tasks *t, struct text_pool *texts)
{
    *t = (struct tasks){.texts = texts, .unused = 1};
}

static void row_ref(const struct task *row)
{
    spec_version_ref(row->spec);
    text_ref(row->message);
    text_ref(row->error);
    container_id_ref(row);
    bound_ports_ref(row->ports);
    addresses_ref(row);
}

static void row_unref(const struct task *row, struct text_pool *texts)
{
    spec_version_unref(row->spec);
    text_unref(texts, row->message);
    text_unref(texts, row->error);
    container_id_unref(row, texts);
    bound_ports_unref(row->ports);
    addresses_unref(row);
}

struct slab *slab_ref(struct slab *s)
{
    s->refs++;
    return s;
}

void slab_unref(struct slab *s, struct text_pool *texts)
{
    if (--s->refs > 0)
        return;
    for (uint32_t i = 0; i < SLAB_TASKS; i++)
        if (s->rows[i].handle != 0)
            row_unref(&s->rows[i], texts);
    free(s);
}

void tasks_done(struct tasks *t)
{
    for (uint32_t i = 0; i < t->n_slabs; i++) {
        slab_unref(t->slabs[i], t->texts);
        free(t->links[i]);
    }
    free(t->slabs);
    free(t->links);
    free(t->hash);
}

static uint32_t hash_of(struct id id)
{
    uint64_t words[2];
    memcpy(words, id.b, sizeof(words)); /* ids are random already */
    return (uint32_t)(((words[0] ^ words[1]) * UINT64_C(0x9e3779b97f4a7c15)) >> 32);
}

/* By the high bits, so that growing the table reads and writes it from front to back. */
static uint32_t hash_home(const struct tasks *t, uint32_t hash)
{
    return (uint32_t)(((uint64_t)hash * t->hash_cap) >> 32);
}

static void hash_place(struct tasks *t, struct hash_slot slot)
{
    uint32_t at = hash_home(t, slot.hash);
    while (t->hash[at].handle != 0)
        at = (at + 1) & (t->hash_cap - 1);
    t->hash[at] = slot;
}

static void hash_grow(struct tasks *t)
{
    struct hash_slot *old = t->hash;
    uint32_t old_cap = t->hash_cap;
    t->hash_cap = old_cap == 0 ? 64 : old_cap * 2;
    t->hash = xcalloc(t->hash_cap, sizeof(*t->hash));
    for (uint32_t i = 0; i < old_cap; i++)
        if (old[i].handle != 0)
            hash_place(t, old[i]);
    free(old);
}

/* Where the id stands, or where it would: that slot's handle is 0 then. */
static uint32_t hash_at(const struct tasks *t, struct id id)
{
    uint32_t hash = hash_of(id), at = hash_home(t, hash);
    for (; t->hash[at].handle != 0; at = (at + 1) & (t->hash_cap - 1))
        if (t->hash[at].hash == hash && id_equal(tasks_row(t, t->hash[at].handle)->id, id))
            break;
    return at;
}

uint32_t tasks_find(const struct tasks *t, struct id id)
{
    return t->hash_cap == 0 ? 0 : t->hash[hash_at(t, id)].handle;
}

static bool is_at(const struct tasks *t, uint32_t handle, struct id id)
{
    const struct task *row = handle < t->unused ? tasks_row(t, handle) : NULL;
    return row != NULL && row->handle != 0 && id_equal(row->id, id);
}

uint32_t tasks_find_near(const struct tasks *t, struct tasks_cursor *c, struct id id)
{
    if (is_at(t, c->handle, id))
        return c->handle;
    uint32_t next = c->handle + 1;
    c->handle = c->is_in_run && is_at(t, next, id) ? next : tasks_find(t, id);
    c->is_in_run = c->handle == next;
    return c->handle;
}

void tasks_prefetch(const struct tasks *t, const struct id *ids, size_t n)
{
    if (t->count < PREFETCH_TASKS_MIN)
        return;
    for (size_t i = 0; i < n; i++)
        __builtin_prefetch(&t->hash[hash_home(t, hash_of(ids[i]))]);
    for (size_t i = 0; i < n; i++) {
        uint32_t hash = hash_of(ids[i]), at = hash_home(t, hash);
        while (t->hash[at].handle != 0 && t->hash[at].hash != hash)
            at = (at + 1) & (t->hash_cap - 1);
        uint32_t handle = t->hash[at].handle;
        if (handle == 0)
            continue;
        __builtin_prefetch(&t->slabs[handle / SLAB_TASKS]->refs); /* an edit reads it */
        prefetch_bytes(tasks_row(t, handle), sizeof(struct task));
    }
}

static void hash_remove(struct tasks *t, struct id id)
{
    uint32_t mask = t->hash_cap - 1;
    uint32_t at = hash_at(t, id);
    assert(t->hash[at].handle != 0);
    for (uint32_t next = (at + 1) & mask; t->hash[next].handle != 0; next = (next + 1) & mask) {
        uint32_t home = hash_home(t, t->hash[next].hash);
        if (((next - home) & mask) < ((next - at) & mask))
            continue;
        t->hash[at] = t->hash[next];
        at = next;
    }
    t->hash[at] = (struct hash_slot){0};
}

const struct task *tasks_row(const struct tasks *t, uint32_t handle)
{
    return handle == 0 ? NULL : &t->slabs[handle / SLAB_TASKS]->rows[handle % SLAB_TASKS];
}

struct links *tasks_links(const struct tasks *t, enum order_kind kind, uint32_t handle)
{
    return &t->links[handle / SLAB_TASKS][handle % SLAB_TASKS][kind];
}

/* The slab, held by nobody else. */
static struct slab *own_slab(struct tasks *t, uint32_t at)
{
    struct slab *s = t->slabs[at];
    if (s->refs == 1)
        return s;
    struct slab *own = xmalloc(sizeof(*own));
    memcpy(own->rows, s->rows, sizeof(own->rows));
    own->refs = 1;
    own->live = s->live;
    for (uint32_t i = 0; i < SLAB_TASKS; i++)
        if (own->rows[i].handle != 0)
            row_ref(&own->rows[i]);
    slab_unref(s, t->texts);
    t->slabs[at] = own;
    return own;
}

struct task *tasks_edit(struct tasks *t, uint32_t handle)
{
    assert(handle != 0);
    return &own_slab(t, handle / SLAB_TASKS)->rows[handle % SLAB_TASKS];
}

static void add_slab(struct tasks *t)
{
    if (t->n_slabs == t->cap_slabs) {
        t->cap_slabs = t->cap_slabs == 0 ? 8 : t->cap_slabs * 2;
        t->slabs = xreallocarray(t->slabs, t->cap_slabs, sizeof(*t->slabs));
        t->links = xreallocarray(t->links, t->cap_slabs, sizeof(*t->links));
    }
    t->slabs[t->n_slabs] = xcalloc(1, sizeof(struct slab));
    t->slabs[t->n_slabs]->refs = 1;
    t->links[t->n_slabs] = xcalloc(SLAB_TASKS, sizeof(**t->links));
    t->n_slabs++;
}

/* Goes round, so that tasks which are made together get neighbouring rows also after deletions. */
static uint32_t next_free_handle(struct tasks *t)
{
    for (;;) {
        if (++t->reused >= t->unused)
            t->reused = 1;
        const struct slab *s = t->slabs[t->reused / SLAB_TASKS];
        if (s->live == SLAB_TASKS)
            t->reused |= SLAB_TASKS - 1;
        else if (s->rows[t->reused % SLAB_TASKS].handle == 0)
            return t->reused;
    }
}

static uint32_t take_handle(struct tasks *t)
{
    uint32_t n_free = t->unused - 1 - t->count;
    if (n_free > t->unused / FREE_SHARE)
        return next_free_handle(t);
    uint32_t handle = t->unused++;
    if (handle / SLAB_TASKS >= t->n_slabs)
        add_slab(t);
    return handle;
}

uint32_t tasks_add(struct tasks *t, const struct task *row)
{
    assert(tasks_find(t, row->id) == 0);
    if (t->count >= t->hash_cap / 3 * 2)
        hash_grow(t);
    uint32_t handle = take_handle(t);
    struct slab *s = own_slab(t, handle / SLAB_TASKS);
    struct task *own = &s->rows[handle % SLAB_TASKS];
    assert(own->handle == 0);
    *own = *row;
    own->handle = handle;
    s->live++;
    t->count++;
    hash_place(t, (struct hash_slot){.handle = handle, .hash = hash_of(row->id)});
    return handle;
}

void tasks_remove(struct tasks *t, uint32_t handle)
{
    struct task *row = tasks_edit(t, handle);
    assert(row->handle == handle);
    hash_remove(t, row->id);
    row_unref(row, t->texts);
    memset(row, 0, sizeof(*row));
    t->slabs[handle / SLAB_TASKS]->live--;
    t->count--;
    for (int kind = 0; kind < ORDER_KINDS; kind++)
        *tasks_links(t, (enum order_kind)kind, handle) = (struct links){0};
}
