/* replicated.c - see replicated.h. */
#include "manager/orchestrator/replicated.h"

#include <inttypes.h>

#include "common/log.h"
#include "common/mem.h"
#include "manager/orchestrator/task_new.h"
#include "manager/orchestrator/update.h"
#include "manager/store/rules/node_status.h"
#include "manager/store/volumes/volume_use.h"

static int compare_by_node(const void *a, const void *b)
{
    const struct slot_use *x = a, *y = b;
    int by_node = id_compare(x->node_id, y->node_id);
    return by_node != 0 ? by_node : x->slot < y->slot ? -1 : 1;
}

static int compare_by_worth(const void *a, const void *b)
{
    const struct slot_use *x = a, *y = b;
    if (x->runs != y->runs)
        return x->runs ? 1 : -1;
    if (x->rank != y->rank)
        return x->rank > y->rank ? -1 : 1;
    return x->slot > y->slot ? -1 : 1;
}

/* Ranked within its node, the slot of the highest rank is on the node that has most. */
void replicated_order_by_worth(struct slot_use *slots, size_t n)
{
    qsort(slots, n, sizeof(*slots), compare_by_node);
    uint32_t running = 0; /* on this node, so far */
    for (size_t i = 0; i < n; i++) {
        if (i > 0 && !id_equal(slots[i].node_id, slots[i - 1].node_id))
            running = 0;
        slots[i].rank = running;
        running += slots[i].runs ? 1 : 0;
    }
    qsort(slots, n, sizeof(*slots), compare_by_worth);
}

struct slots {
    struct slot_use *v;
    size_t n, cap;
};

/* All slots in use, ascending. */
static struct slots slots_of(const struct store *s, const struct service *svc)
{
    struct slots slots = {0};
    for (const struct task *t = store_service_tasks(s, svc); t != NULL;
         t = store_next_of_service(s, t)) {
        if (t->desired == TASK_STATE__REMOVE)
            continue;
        if (slots.n == 0 || slots.v[slots.n - 1].slot != t->slot) {
            if (slots.n == slots.cap) {
                slots.cap = slots.cap == 0 ? 64 : 2 * slots.cap;
                slots.v = xreallocarray(slots.v, slots.cap, sizeof(*slots.v));
            }
            slots.v[slots.n++] = (struct slot_use){.slot = t->slot};
        }
        struct slot_use *use = &slots.v[slots.n - 1];
        bool runs = task_is_live(t) && task_runs_well(t) && !task_is_on_down_node(s, t);
        if (runs || (task_is_live(t) && !use->runs))
            use->node_id = t->node_id;
        use->runs = use->runs || runs;
    }
    return slots;
}

static int compare_by_slot(const void *a, const void *b)
{
    const struct slot_use *x = a, *y = b;
    return x->slot < y->slot ? -1 : x->slot > y->slot ? 1 : 0;
}

/* Slots with volumes are not interchangeable: slot 1 keeps its data also while it does not run. */
static int compare_highest_first(const void *a, const void *b)
{
    return -compare_by_slot(a, b);
}

static void gather_slot(const struct store *s, const struct service *svc, uint64_t slot,
                        struct cell *cell)
{
    cell_clear(cell);
    cell->svc = svc;
    cell->key = (struct cell_key){.slot = slot};
    for (const struct task *t = store_slot_tasks(s, svc, slot); t != NULL;
         t = store_next_of_slot(s, t))
        cell_add(cell, t);
}

/* The same for slots that are asked for in ascending order: `next` walks along the service. */
static void gather_next_slot(const struct store *s, const struct service *svc, uint64_t slot,
                             const struct task **next, struct cell *cell)
{
    cell_clear(cell);
    cell->svc = svc;
    cell->key = (struct cell_key){.slot = slot};
    for (; *next != NULL && (*next)->slot <= slot; *next = store_next_of_service(s, *next))
        if ((*next)->slot == slot)
            cell_add(cell, *next);
}

/* Slots that were given up (they are not among `slots`, which ascend) are only waited for, to be
 * forgotten. */
static void forget_given_up(struct deciding *d, const struct service *svc,
                            const struct slots *slots)
{
    struct cell cell = {.svc = svc};
    size_t i = 0;
    for (const struct task *t = store_service_tasks(d->store, svc);
         t != NULL && !deciding_is_full(d); t = store_next_of_service(d->store, t)) {
        while (i < slots->n && slots->v[i].slot < t->slot)
            i++;
        if (i < slots->n && slots->v[i].slot == t->slot)
            continue;
        cell_clear(&cell);
        cell.key = (struct cell_key){.slot = t->slot};
        cell_add(&cell, t);
        (void)cell_decide(d, &cell, CELL_REMOVED, NULL);
    }
    cell_done(&cell);
}

/* Gives up slots until `replicas` are left; returns what is left, ascending. */
static void scale_down(struct deciding *d, const struct service *svc, struct slots *slots,
                       uint64_t replicas)
{
    size_t excess = slots->n - (size_t)replicas;
    log_info("%s: %zu slots, %" PRIu64 " wanted -> %zu removed", svc->o->spec->name, slots->n,
             replicas, excess);
    if (volume_use_is_possible(svc, svc->spec->spec))
        qsort(slots->v, slots->n, sizeof(*slots->v), compare_highest_first);
    else
        replicated_order_by_worth(slots->v, slots->n);
    struct cell cell = {0};
    for (size_t i = 0; i < excess && !deciding_is_full(d); i++) {
        gather_slot(d->store, svc, slots->v[i].slot, &cell);
        (void)cell_decide(d, &cell, CELL_REMOVED, NULL);
    }
    cell_done(&cell);
    memmove(slots->v, slots->v + excess, (size_t)replicas * sizeof(*slots->v));
    slots->n = (size_t)replicas;
    qsort(slots->v, slots->n, sizeof(*slots->v), compare_by_slot);
}

static void scale_up(struct deciding *d, const struct service *svc, const struct slots *slots,
                     uint64_t replicas)
{
    uint64_t missing = replicas - slots->n, made = 0, slot = 1;
    for (size_t i = 0; made < missing && !deciding_is_full(d); slot++) {
        if (i < slots->n && slots->v[i].slot == slot) {
            i++;
            continue;
        }
        task_new(d, svc, (struct cell_key){.slot = slot}, TASK_STATE__RUNNING, NULL);
        made++;
    }
    log_info("%s: %zu slots, %" PRIu64 " wanted -> %" PRIu64 " new", svc->o->spec->name, slots->n,
             replicas, made);
}

static void replace_outdated(struct deciding *d, const struct service *svc, struct update *u)
{
    size_t n = update_decide(d, u);
    struct cell cell = {0};
    for (size_t i = 0; i < n && !deciding_is_full(d); i++) {
        gather_slot(d->store, svc, u->outdated[i].slot, &cell);
        update_replace(d, &cell);
    }
    cell_done(&cell);
}

bool replicated_decide(struct deciding *d, const struct service *svc)
{
    CLEANUP(freep) struct slot_use *owned = NULL;
    struct slots slots = slots_of(d->store, svc);
    owned = slots.v;
    forget_given_up(d, svc, &slots);
    uint64_t replicas = svc->o->spec->replicas;
    if (slots.n > replicas)
        scale_down(d, svc, &slots, replicas);

    struct update update;
    update_init(&update, svc);
    struct cell cell = {0};
    const struct task *next = store_service_tasks(d->store, svc);
    for (size_t i = 0; i < slots.n && !deciding_is_full(d); i++) {
        gather_next_slot(d->store, svc, slots.v[i].slot, &next, &cell);
        struct cell_view v = cell_decide(d, &cell, CELL_WANTED, NULL);
        update_count(d, &update, &cell, &v);
    }
    cell_done(&cell);
    if (slots.n < replicas && !deciding_is_full(d)) {
        scale_up(d, svc, &slots, replicas);
        update_count_made(&update, replicas - slots.n);
    }
    if (!deciding_is_full(d))
        replace_outdated(d, svc, &update);
    update_done(&update);
    return deciding_is_full(d);
}

void replicated_decide_slot(struct deciding *d, const struct service *svc, uint64_t slot)
{
    struct cell cell = {0};
    gather_slot(d->store, svc, slot, &cell);
    bool in_use = false;
    for (size_t i = 0; i < cell.n; i++)
        in_use = in_use || cell.tasks[i]->desired != TASK_STATE__REMOVE;
    (void)cell_decide(d, &cell, in_use ? CELL_WANTED : CELL_REMOVED, NULL);
    cell_done(&cell);
}
