/* task_defaults.c - see task_defaults.h. */
#include "manager/api/task_defaults.h"

#include "common/json.h"
#include "manager/api/spec.h"
#include "manager/api/swarm_spec.h"
#include "manager/store/change.h"
#include "manager/store/renewal.h"
#include "proto/message.h"

void task_defaults_apply(const Cluster *c, const TaskSpec *old, TaskSpec *task)
{
    if (task->log_driver != NULL || c == NULL)
        return;
    if (old != NULL) {
        task->log_driver = old->log_driver != NULL ? message_copy(&old->log_driver->base) : NULL;
        if (renewal_keeps_tasks(old, task))
            return;
        object_free(STEAL(task->log_driver));
    }
    CLEANUP(json_decrefp) json_t *swarm = swarm_spec_json(c);
    struct err e = {0};
    if (spec_read_log_driver(json_get(swarm, "TaskDefaults"), task, &e) < 0)
        object_free(STEAL(task->log_driver)); /* an earlier version has stored it unread */
}
