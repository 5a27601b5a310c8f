/* read_budget.c - see read_budget.h. */
#include "common/net/read_budget.h"

#include <assert.h>

#include "common/mem.h"

static void on_next_turn(struct defer *d)
{
    struct read_budget *b = CONTAINER_OF(d, struct read_budget, next_turn);
    b->used = 0;
    b->is_congested = !list_empty(&b->parked);
    if (b->is_congested)
        defer_call(&b->next_turn);
    for (size_t n = 0; n < READ_BUDGET_PER_TURN && !list_empty(&b->parked); n++) {
        struct budget_reader *r = LIST_FIRST(&b->parked, struct budget_reader, link);
        list_remove(&r->link);
        r->has_waited = true;
        r->resume(r);
    }
}

void read_budget_init(struct read_budget *b, struct loop *l)
{
    *b = (struct read_budget){0};
    list_init(&b->parked);
    defer_init(&b->next_turn, l, on_next_turn);
}

void read_budget_done(struct read_budget *b)
{
    assert(list_empty(&b->parked));
    defer_cancel(&b->next_turn);
}

void read_budget_join(struct read_budget *b, struct budget_reader *r,
                      void (*resume)(struct budget_reader *r))
{
    assert(r->budget == NULL);
    *r = (struct budget_reader){.budget = b, .resume = resume};
    list_init(&r->link);
}

bool read_budget_admit(struct budget_reader *r)
{
    struct read_budget *b = r->budget;
    if (b == NULL)
        return true;
    assert(!read_budget_is_parked(r));
    /* Without congestion the clock tells turns apart, which costs an idle loop no extra turn. */
    uint64_t now_ms = loop_now_ms(b->next_turn.loop);
    if (!b->is_congested && b->turn_ms != now_ms) {
        b->turn_ms = now_ms;
        b->used = 0;
    }
    if (b->used < READ_BUDGET_PER_TURN && (r->has_waited || list_empty(&b->parked))) {
        r->has_waited = false;
        b->used++;
        return true;
    }
    list_insert_before(r->has_waited ? b->parked.next : &b->parked, &r->link);
    b->is_congested = true;
    defer_call(&b->next_turn);
    return false;
}

void read_budget_charge(struct budget_reader *r, size_t bytes)
{
    if (r->budget != NULL)
        r->budget->used += bytes / READ_BUDGET_UNIT_BYTES;
}

bool read_budget_is_parked(const struct budget_reader *r)
{
    return r->budget != NULL && !list_empty(&r->link);
}

void read_budget_leave(struct budget_reader *r)
{
    if (STEAL(r->budget) != NULL)
        list_remove(&r->link);
}
