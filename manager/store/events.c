/* events.c - see events.h. */
#include "manager/store/events.h"

#include <assert.h>

#include "common/map_prefetch.h"
#include "common/mem.h"

struct freed {
    struct id network;
    uint32_t number;
};

struct watching {
    struct list watchers;
    struct store_event *events;
    size_t n, cap;
    struct freed *freed;
    size_t n_freed, cap_freed;
    struct buf withdrawn;       /* the struct id of each such service */
    struct store_watcher *told; /* the one being told; NULL once it has unwatched */
    struct list *next;          /* who is told after it */
    bool telling;
};

struct watching *watching_new(void)
{
    struct watching *w = xcalloc(1, sizeof(*w));
    list_init(&w->watchers);
    return w;
}

void watching_free(struct watching *w)
{
    if (w == NULL)
        return;
    assert(list_empty(&w->watchers));
    assert(w->n == 0);
    free(w->events);
    free(w->freed);
    buf_done(&w->withdrawn);
    free(w);
}

void watching_note(struct watching *w, struct text_pool *texts, const struct store_event *e)
{
    if (list_empty(&w->watchers))
        return;
    if (w->n == w->cap) {
        w->cap = w->cap == 0 ? 64 : w->cap * 2;
        w->events = xreallocarray(w->events, w->cap, sizeof(*w->events));
    }
    struct store_event *own = &w->events[w->n++];
    *own = *e;
    own->name = text_get(texts, e->name);
}

void watching_note_freed(struct watching *w, struct id network, uint32_t number)
{
    if (number == 0 || list_empty(&w->watchers))
        return;
    if (w->n_freed == w->cap_freed) {
        w->cap_freed = w->cap_freed == 0 ? 64 : w->cap_freed * 2;
        w->freed = xreallocarray(w->freed, w->cap_freed, sizeof(*w->freed));
    }
    w->freed[w->n_freed++] = (struct freed){network, number};
}

void watching_note_withdrawn(struct watching *w, struct id service)
{
    const struct id *noted = (const struct id *)w->withdrawn.data;
    size_t n = w->withdrawn.len / sizeof(*noted);
    bool is_repeat = n > 0 && id_equal(noted[n - 1], service);
    if (!is_repeat && !list_empty(&w->watchers))
        buf_add(&w->withdrawn, &service, sizeof(service));
}

/* For the events from `from` on. A task that only advances on its node concerns nobody's view of
 * that node. */
static void prefetch(const struct watching *w, struct store_watcher *watcher, size_t from)
{
    struct id nodes[MAP_PREFETCH_IDS], tasks[MAP_PREFETCH_IDS];
    size_t n = 0;
    for (size_t i = from; i < w->n && i < from + MAP_PREFETCH_IDS; i++) {
        const struct store_event *e = &w->events[i];
        if ((e->changed & CHANGED_NODE) == 0 && e->desired <= TASK_STATE__COMPLETE)
            continue;
        nodes[n] = e->node_id;
        tasks[n++] = e->id;
    }
    if (n > 1)
        watcher->prefetch(watcher, nodes, tasks, n);
}

static void tell(struct watching *w, struct store_watcher *watcher, uint64_t index)
{
    for (size_t i = 0; i < w->n_freed && w->told == watcher; i++)
        if (watcher->on_freed != NULL)
            watcher->on_freed(watcher, w->freed[i].network, w->freed[i].number);
    for (size_t i = 0; i < w->withdrawn.len / sizeof(struct id) && w->told == watcher; i++)
        if (watcher->on_withdrawn != NULL)
            watcher->on_withdrawn(watcher, ((const struct id *)w->withdrawn.data)[i]);
    for (size_t i = 0; i < w->n && w->told == watcher && watcher->on_event != NULL; i++) {
        if (watcher->prefetch != NULL && i % MAP_PREFETCH_IDS == 0)
            prefetch(w, watcher, i);
        watcher->on_event(watcher, &w->events[i]);
    }
    if (w->told == watcher && watcher->on_commit != NULL)
        watcher->on_commit(watcher, index);
}

/* Calls every watcher that was there at the beginning and still is when its turn comes. */
static void for_each_watcher(struct watching *w,
                             void (*call)(struct watching *, struct store_watcher *, uint64_t),
                             uint64_t index)
{
    assert(!w->telling);
    w->telling = true;
    LIST_FOR_EACH(it, &w->watchers, struct store_watcher, link)
        it->fresh = false;
    w->next = w->watchers.next;
    while (w->next != &w->watchers) {
        struct store_watcher *watcher = LIST_ENTRY(w->next, struct store_watcher, link);
        w->next = w->next->next;
        if (watcher->fresh)
            continue;
        w->told = watcher;
        call(w, watcher, index);
    }
    w->told = NULL;
    w->telling = false;
}

void watching_commit(struct watching *w, struct text_pool *texts, uint64_t index)
{
    for_each_watcher(w, tell, index);
    for (size_t i = 0; i < w->n; i++)
        text_unref(texts, w->events[i].name);
    w->n = w->n_freed = w->withdrawn.len = 0;
    if (w->cap > 4096) { /* one huge entry should not hold its memory for ever */
        free(STEAL(w->events));
        w->cap = 0;
    }
    if (w->cap_freed > 4096) {
        free(STEAL(w->freed));
        w->cap_freed = 0;
    }
}

static void tell_reset(struct watching *w, struct store_watcher *watcher, uint64_t index)
{
    (void)w;
    (void)index;
    if (watcher->on_reset != NULL)
        watcher->on_reset(watcher);
}

void watching_reset(struct watching *w)
{
    assert(w->n == 0);
    for_each_watcher(w, tell_reset, 0);
}

void watching_add(struct watching *w, struct store_watcher *watcher)
{
    watcher->fresh = w->telling; /* it reads the state, which holds all that is being told */
    list_add_tail(&w->watchers, &watcher->link);
}

void watching_remove(struct watching *w, struct store_watcher *watcher)
{
    if (w->told == watcher)
        w->told = NULL;
    if (w->next == &watcher->link)
        w->next = watcher->link.next;
    list_remove(&watcher->link);
}
