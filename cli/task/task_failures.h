/* task_failures.h - what is wrong with the slots in a list of tasks: crash loops, failed health
 * checks, and errors that the table has cut.
 *
 * A failure is the JSON object
 *
 *     {"Task": as in the list, "Restarts", "Alike": further slots with this error}
 *
 * and, once it has been described, {"Name", "Node", "State", "Since", "Restarts", "IsCrashLoop",
 * "Alike"} with the members of last_words_fetch(). */
#ifndef CLI_TASK_FAILURES_H
#define CLI_TASK_FAILURES_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct app;

#define TASK_FAILURES_SHOWN 5 /* each costs three requests */

/* The failures of `tasks`, the newest first, one for each service and error. A slot that runs again
 * counts for ten more minutes. A task that is starting counts, since its health check may be
 * failing. Pure; the array is the caller's. */
json_t *task_failures_find(const json_t *tasks, int64_t now_ns);

/* Describes the first TASK_FAILURES_SHOWN, with their output, and leaves out starting tasks whose
 * check has not failed, and exits with 0 that the manager calls no crash loop. `names` is as for
 * task_list_name(). The array is the caller's. */
json_t *task_failures_describe(struct app *a, json_t *names, const json_t *failures);

/* Prints described failures, each after an empty line. */
void task_failures_print(FILE *f, const json_t *described, int64_t now_ns);

#endif
