/* waiting.c - see waiting.h. */
#include "manager/allocator/waiting.h"

#include "common/mem.h"
#include "manager/allocator/task_queues.h"
#include "manager/store/store.h"

struct waiters {
    struct id_queue tasks;
    size_t kept; /* by the last forget_unwanted() */
};

#define WAITERS_MIN 32u /* fewer are not worth a search for those that are gone */

static void waiters_free(void *waiters)
{
    struct waiters *l = waiters;
    id_queue_done(&l->tasks);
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

/* A list grows only with those who still wait: services that come and go leave nothing behind. */
static void forget_unwanted(const struct waiting *w, struct waiters *l)
{
    for (size_t left = id_queue_len(&l->tasks); left > 0; left--) {
        struct id id = id_queue_pop(&l->tasks);
        if (waiting_is_wanted(store_task(w->store, id)))
            id_queue_push(&l->tasks, id);
    }
    l->kept = id_queue_len(&l->tasks);
}

void waiting_add(struct waiting *w, struct id what, struct id task)
{
    struct waiters *l = map_get(&w->lists, what.b, ID_BYTES);
    if (l == NULL) {
        l = xcalloc(1, sizeof(*l));
        (void)map_set(&w->lists, what.b, ID_BYTES, l);
    }
    if (id_queue_len(&l->tasks) >= 2 * (l->kept + WAITERS_MIN))
        forget_unwanted(w, l);
    id_queue_push(&l->tasks, task);
}

void waiting_wake(struct waiting *w, struct id what, size_t max, struct task_queues *to)
{
    struct waiters *l = map_get(&w->lists, what.b, ID_BYTES);
    if (l == NULL || max == 0)
        return;
    struct id_queue *woken = task_queues_queue(to, what);
    if (max >= id_queue_len(&l->tasks))
        id_queue_move(woken, &l->tasks);
    while (max > 0 && id_queue_len(&l->tasks) > 0) {
        struct id id = id_queue_pop(&l->tasks);
        if (!waiting_is_wanted(store_task(w->store, id)))
            continue;
        id_queue_push(woken, id);
        max--;
    }
    if (id_queue_len(&l->tasks) == 0)
        waiters_free(map_del(&w->lists, what.b, ID_BYTES));
}
