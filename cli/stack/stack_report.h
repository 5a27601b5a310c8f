/* stack_report.h - turns the status of a deploy into lines, events, the summary and the exit code.
 *
 * The status is the leader's (docs/reference/api.md), or stack_dockerd_roll.c makes one of the same
 * shape. Nothing here judges a service. */
#ifndef CLI_STACK_REPORT_H
#define CLI_STACK_REPORT_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct pipeline;
struct progress;
struct report;

/* `wanted` tells whose mounts are new. Borrows `p` and the plan's `changes`. Each but `p` may be
 * NULL. */
struct report *report_new(struct pipeline *p, const json_t *wanted, const json_t *changes);
void report_freep(struct report **r);

/* Takes in a line of the status, and says what is new in it. */
void report_take(struct report *r, json_t *line);
/* Whether the command has nothing more to wait for. */
bool report_is_over(const struct report *r);
/* The picture of a service, for a caller that looks at the tasks itself. */
struct progress *report_progress(struct report *r, const char *name);

/* Says how the command has ended, and completes the summary. `rv`, with `e`, is how the waiting has
 * ended: 0 if report_is_over(). Returns as the work of pipeline_run() does. */
int report_conclude(struct report *r, int rv, struct err *e);

#endif
