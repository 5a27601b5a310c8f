/* task_list.h - tables of tasks, as `service ps`, `node ps` and `task ls` print them. */
#ifndef CLI_TASK_LIST_H
#define CLI_TASK_LIST_H

#include <jansson.h>
#include <stdbool.h>

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag task_list_flags[]; /* --filter --no-resolve --no-trunc -q */

/* GET /tasks with `filters`, in which node=self becomes an id, and prints them: by name, newest
 * first within each slot. Below the default table it explains failures (task_failures.h). */
int task_list_print(struct app *a, const struct opts *o, json_t *filters, struct err *e);

/* Ids to names over the API, each asked once: `names` is a JSON object used as a cache. `kind` is
 * "services" or "nodes". An id that is gone stands for itself. Borrowed from `names`. */
const char *task_list_name(struct app *a, json_t *names, const char *kind, const char *id);

/* By its state, whatever is desired of it. So has NULL, a task whose record is gone. */
bool task_list_has_ended(const json_t *task);
/* Its Status.State; but "failing" for one that has turned unhealthy, which the API calls running
 * until it has ended, though it serves no more. Borrowed from `task`. */
const char *task_list_state(const json_t *task);

#endif
