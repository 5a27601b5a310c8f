/* commands_internal.h - what commands.c and commands_change.c share. */
#ifndef AGENT_EXECUTOR_COMMANDS_INTERNAL_H
#define AGENT_EXECUTOR_COMMANDS_INTERNAL_H

#include "agent/standalone/standalone.h"

/* The standalone container that `ref` names; else NULL, and "cannot VERB ...". */
struct standalone *command_find(struct runner *r, const char *ref, const char *verb, struct err *e);

/* Adds the waiter (waiter_add()) and sees to it that it is answered. Returns 0. */
int command_await(struct unit *u, struct waiter *w, unsigned until);

/* Brings an answer of the runtime to a waiter, who may have gone meanwhile. */
struct relay {
    struct unit *unit;
    uint64_t number;
    void (*then)(struct unit *u); /* after a success; may be NULL */
    int64_t logged_until_ns;      /* for the waiter's */
};
struct relay *relay_new(struct unit *u, struct waiter *w, void (*then)(struct unit *u));
void relay_on_answer(void *relay, int rv, const struct err *e); /* frees it */

#endif
