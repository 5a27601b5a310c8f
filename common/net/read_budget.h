/* read_budget.h - bounds what many streams together read in one turn of the loop.
 *
 * libuv serves every readable socket before it runs a timer, so 5,000 peers that speak or close at
 * once would hold the loop for all of their messages. Streams that share a budget read until it is
 * used up. The others are parked: their bytes stay in the kernel, and they read in later turns, in
 * the order they came. A read costs 1, and 1 more for each READ_BUDGET_UNIT_BYTES.
 *
 * Knows no sockets: see stream_set_read_budget(). */
#ifndef COMMON_READ_BUDGET_H
#define COMMON_READ_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/list.h"
#include "common/loop.h"

#define READ_BUDGET_PER_TURN   192
#define READ_BUDGET_UNIT_BYTES 1024

struct read_budget {
    uint64_t turn_ms; /* loop_now_ms() of the turn that `used` counts */
    size_t used;
    bool is_congested; /* a reader was parked: only `next_turn` renews the budget */
    struct list parked;
    struct defer next_turn;
};

/* Embedded in the reader. */
struct budget_reader {
    struct read_budget *budget;              /* NULL: it reads without one */
    void (*resume)(struct budget_reader *r); /* from the loop: it is no longer parked */
    struct list link;
    bool has_waited; /* its next read comes before those of parked readers */
};

void read_budget_init(struct read_budget *b, struct loop *l);
void read_budget_done(struct read_budget *b); /* every reader must have left */

void read_budget_join(struct read_budget *b, struct budget_reader *r,
                      void (*resume)(struct budget_reader *r));

/* These also take a reader that is all zero: it may always read. */

/* False: the reader is parked until resume(). */
bool read_budget_admit(struct budget_reader *r);
void read_budget_charge(struct budget_reader *r, size_t bytes);
bool read_budget_is_parked(const struct budget_reader *r);
void read_budget_leave(struct budget_reader *r);

#endif
