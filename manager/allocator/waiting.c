/* waiting.c - see waiting.h. */
#include "manager/allocator/waiting.h"

#include "common/mem.h"
#include "manager/allocator/task_queues.h"
#include "manager/store/store.h"

/* One line, in two parts: forget_unwanted() moves tasks from the second to the first. */
struct line {
    struct id_queue checked, unchecked;
};

struct waiters {
    struct line first, others;
};

static size_t count_waiters(const struct line *l)
{
    return id_queue_len(&l->checked) + id_queue_len(&l->unchecked);
}

static void waiters_free(void *waiters)
{
    struct waiters *l = waiters;
    id_queue_done(&l->first.checked);
    id_queue_done(&l->first.unchecked);
    id_queue_done(&l->others.checked);
    id_queue_done(&l->others.unchecked);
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
static void forget_unwanted(const struct waiting *w, struct line *l)
{
    for (int i = 0; i < 2 && id_queue_len(&l->unchecked) > 0; i++) {
        struct id id = id_queue_pop(&l->unchecked);
        if (waiting_is_wanted(store_task(w->store, id)))
            id_queue_push(&l->checked, id);
    }
    if (id_queue_len(&l->unchecked) == 0)
        id_queue_move(&l->unchecked, &l->checked);
}

static struct waiters *waiters_for(struct waiting *w, struct id what)
{
    return map_get_or_add(&w->lists, what.b, ID_BYTES, sizeof(struct waiters));
}

static void join(const struct waiting *w, struct line *l, struct id task)
{
    id_queue_push(&l->unchecked, task);
    forget_unwanted(w, l);
}

void waiting_add(struct waiting *w, struct id what, struct id task)
{
    join(w, &waiters_for(w, what)->others, task);
}

void waiting_add_first(struct waiting *w, struct id what, struct id task)
{
    join(w, &waiters_for(w, what)->first, task);
}

/* Returns how many of `max` are left. */
static size_t wake_line(const struct waiting *w, struct line *l, size_t max, struct id_queue *woken)
{
    if (max > count_waiters(l)) { /* unchecked, so they use up nothing of `max` */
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
    return max;
}

void waiting_wake(struct waiting *w, struct id what, size_t max, struct task_queues *to)
{
    struct waiters *l = map_get(&w->lists, what.b, ID_BYTES);
    if (l == NULL || max == 0)
        return;
    struct id_queue *woken = task_queues_queue(to, what);
    (void)wake_line(w, &l->others, wake_line(w, &l->first, max, woken), woken);
    if (count_waiters(&l->first) + count_waiters(&l->others) == 0)
        waiters_free(map_del(&w->lists, what.b, ID_BYTES));
}
