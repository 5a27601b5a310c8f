/* many.h - large swarms for tests that count work (store_visits()). See given.h. */
#ifndef TESTS_LIB_MANY_H
#define TESTS_LIB_MANY_H

#include "tests/lib/given.h"

/* Ready workers named "many-N". Their ids are the caller's to free. */
struct id *given_many_nodes(struct given *g, size_t n);
/* Tasks in the slots 1 to `n`: RUNNING on `nodes` in turn, or NEW if there are none. */
void given_many_tasks(struct given *g, struct id service, uint64_t n, const struct id *nodes,
                      size_t n_nodes);
/* The ingress network, with this subnet. */
struct id given_ingress_at(struct given *g, const char *subnet);

struct counted_work {
    uint64_t total, most_in_a_turn;
};
/* given_wait(), turn by turn. */
struct counted_work given_counted_wait(struct given *g, uint64_t ms);

#endif
