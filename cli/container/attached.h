/* attached.h - stays with a container until it ends: its streams, our signals, its exit code.
 *
 *     attach -> wait (the head of its answer) -> start -> bytes both ways -> wait (the rest)
 *
 * In this order nothing is missed, however short its life, and even if it is removed at its end. */
#ifndef CLI_ATTACHED_H
#define CLI_ATTACHED_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct app;

struct attached {
    const char *id;
    const char *detach_keys; /* NULL: the default */
    bool in, out, err;       /* the streams; with none, we only see to it that it starts */
    bool tty, auto_remove;   /* what the container has */
    bool starts;             /* else it runs already */
    bool relays;             /* our signals go to it */
};

/* The container's exit code; 0 if we left it running. `ret_start_failed` tells the daemon's refusal
 * to start it from other errors, and may be NULL. */
int attached_run(struct app *a, const struct attached *at, bool *ret_start_failed, struct err *e);

/* An error if a container's terminal is to be fed from something that is none. */
int attached_check_terminal(const struct attached *at, struct err *e);

/* The StatusCode in the answer to a `wait`, or the error that it tells of. */
int attached_exit_code(const json_t *answer, struct err *e);

#endif
