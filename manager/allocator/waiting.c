/* waiting.c - see waiting.h. */
#include "manager/allocator/waiting.h"

#include "common/mem.h"
#include "manager/store/store.h"

static void grow(struct ids *ids)
{
    ids->cap = ids->cap == 0 ? 64 : 2 * ids->cap;
    ids->v = xreallocarray(ids->v, ids->cap, sizeof(*ids->v));
}

void ids_add(struct ids *ids, struct id id)
{
    if (ids->n == ids->cap)
        grow(ids);
    ids->v[ids->n++] = id;
}

void ids_drop(struct ids *ids, size_t n)
{
    if (n == 0)
        return;
    memmove(ids->v, ids->v + n, (ids->n - n) * sizeof(*ids->v));
    ids->n -= n;
}

static void free_ids(void *list)
{
    struct ids *ids = list;
    free(ids->v);
    free(ids);
}

void waiting_init(struct waiting *w, const struct store *store)
{
    *w = (struct waiting){.store = store};
    map_init(&w->lists, 0);
}

void waiting_done(struct waiting *w)
{
    map_done(&w->lists, free_ids);
}

bool waiting_is_wanted(const struct task *t)
{
    return t != NULL && t->state == TASK_STATE__NEW && t->desired <= TASK_STATE__COMPLETE;
}

/* A list grows only with those who still wait: services that come and go leave nothing behind. */
static void forget_unwanted(const struct waiting *w, struct ids *ids)
{
    size_t kept = 0;
    for (size_t i = 0; i < ids->n; i++)
        if (waiting_is_wanted(store_task(w->store, ids->v[i])))
            ids->v[kept++] = ids->v[i];
    ids->n = kept;
}

void waiting_add(struct waiting *w, struct id what, struct id task)
{
    struct ids *ids = map_get(&w->lists, what.b, ID_BYTES);
    if (ids == NULL) {
        ids = xcalloc(1, sizeof(*ids));
        (void)map_set(&w->lists, what.b, ID_BYTES, ids);
    }
    if (ids->n == ids->cap) {
        forget_unwanted(w, ids);
        if (ids->n >= ids->cap / 2)
            grow(ids);
    }
    ids_add(ids, task);
}

void waiting_wake(struct waiting *w, struct id what, size_t max, struct ids *to)
{
    struct ids *ids = map_get(&w->lists, what.b, ID_BYTES);
    size_t at = 0;
    if (ids == NULL)
        return;
    for (size_t woken = 0; at < ids->n && woken < max; at++)
        if (waiting_is_wanted(store_task(w->store, ids->v[at]))) {
            ids_add(to, ids->v[at]);
            woken++;
        }
    ids_drop(ids, at);
    if (ids->n == 0)
        free_ids(map_del(&w->lists, what.b, ID_BYTES));
}
