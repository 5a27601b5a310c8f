/* stack_rerun.h - `stack deploy`, `apply` and `rollback`, run again under their request id.
 *
 * A command counts as done once its revision is written, which keeps the id and how the command
 * ended. One that came to an end is reported. One that did not (it was killed, timed out, detached)
 * is taken up from its revision, where no service is sent twice (stack_roll.c); unless the stack
 * has a newer revision: then it is superseded. */
#ifndef CLI_STACK_RERUN_H
#define CLI_STACK_RERUN_H

#include <jansson.h>

#include "common/err.h"

struct pipeline;
struct target;

/* Not an error: the command has been seen to, and ends as `p` says. */
#define STACK_RERUN_OVER 1

/* To be asked when the pipeline is open, before anything is judged. Takes `what`, which tells the
 * command from others of its `verb` on the stack; of `t` counts whether it prunes and runs jobs.
 * 0: it is new, and goes on. */
int stack_rerun_check(struct pipeline *p, const struct target *t, const char *verb, json_t *what,
                      struct err *e);

/* pipeline_take_turn(), and the same question again: the first may have been ahead in the queue. */
int stack_rerun_take_turn(struct pipeline *p, const struct target *t, struct err *e);

#endif
