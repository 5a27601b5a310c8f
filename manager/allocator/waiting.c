/* waiting.c - see waiting.h. */
#include "manager/allocator/waiting.h"

#include "common/mem.h"
#include "manager/allocator/task_queues.h"
#include "manager/store/store.h"

/* One line, in two parts: forget_unwanted() moves tasks from the second to the first. */
struct waiters {
    struct id_queue checked, unchecked;
};

static size_t count_waiters(const struct waiters *l)
{
    return id_queue_len(&l->checked) + id_queue_len(&l->unchecked);
}

static void waiters_free(void *waiters)
{
    struct waiters *l = waiters;
    id_queue_done(&l->checked);
    id_queue_done(&l->unchecked);
    free(l);
}

void waiting_init(struct waiting *w, const struct store *store)
{
    *w = (struct waiting){.store = store};
    map_init(&w->lists, 0);
}

void waiting_done(struct waiting *w)
{
    map_done(&w->lists, waiters_free);
}

bool waiting_is_wanted(const struct task *t)
{
    return t != NULL && t->state == TASK_STATE__NEW && t->desired <= TASK_STATE__COMPLETE;
}

/* A list grows only with those who still wait: for each that is added, two are checked. */
static void forget_unwanted(const struct waiting *w, struct waiters *l)
{
    for (int i = 0; i < 2 && id_queue_len(&l->unchecked) > 0; i++) {
        struct id id = id_queue_pop(&l->unchecked);
        if (waiting_is_wanted(store_task(w->store, id)))
            id_queue_push(&l->checked, id);
    }
    if (id_queue_len(&l->unchecked) == 0)
        id_queue_move(&l->unchecked, &l->checked);
}

void waiting_add(struct waiting *w, struct id what, struct id task)
{
    struct waiters *l = map_get(&w->lists, what.b, ID_BYTES);
    if (l == NULL) {
        l = xcalloc(1, sizeof(*l));
        (void)map_set(&w->lists, what.b, ID_BYTES, l);
    }
    id_queue_push(&l->unchecked, task);
    forget_unwanted(w, l);
}

void waiting_wake(struct waiting *w, struct id what, size_t max, struct task_queues *to)
{
    struct waiters *l = map_get(&w->lists, what.b, ID_BYTES);
    if (l == NULL || max == 0)
        return;
    struct id_queue *woken = task_queues_queue(to, what);
    if (max >= count_waiters(l)) {
        id_queue_move(woken, &l->checked);
        id_queue_move(woken, &l->unchecked);
    }
    while (max > 0 && count_waiters(l) > 0) {
        struct id id = id_queue_pop(id_queue_len(&l->checked) > 0 ? &l->checked : &l->unchecked);
        if (!waiting_is_wanted(store_task(w->store, id)))
            continue;
        id_queue_push(woken, id);
        max--;
    }
    if (count_waiters(l) == 0)
        waiters_free(map_del(&w->lists, what.b, ID_BYTES));
}
