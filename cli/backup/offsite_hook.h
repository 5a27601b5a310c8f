/* offsite_hook.h - the commands that a service wants to run before and after its volumes are read.
 */
#ifndef CLI_BACKUP_OFFSITE_HOOK_H
#define CLI_BACKUP_OFFSITE_HOOK_H

#include <jansson.h>

#include "common/err.h"

struct app;

/* Runs the command of `label` in the task of each user of `group` (offsite_plan.h) that has one.
 * It tries all of them, and returns the first failure. */
int offsite_hook_run(struct app *a, const json_t *group, const char *label, struct err *e);

#endif
