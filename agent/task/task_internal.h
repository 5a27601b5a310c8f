/* task_internal.h - struct task, for task.c, which changes it, and task_getters.c, which reads it.
 */
#ifndef AGENT_TASK_TASK_INTERNAL_H
#define AGENT_TASK_TASK_INTERNAL_H

#include "agent/task/task.h"

struct task {
    struct list link;
    struct loop *loop;
    struct executor *executor;
    const struct task_ops *ops;
    void *arg;

    struct executor_task identity;
    struct task_spec *spec, *latest; /* as it came; as last renewed */
    TaskState state, desired;
    int64_t not_before_ns;
    bool forgotten;
    bool is_overdue; /* failing, and the leader's word has not come */

    /* The way up: prepare, start, wait (or adopt before them). */
    struct executor_req step;
    bool step_running;
    bool is_paused;     /* prepare has the image, and waits until the task is released */
    char *not_prepared; /* why, until it may be told */

    /* Beside the way: other secrets and configs. */
    struct executor_req renewal;
    bool renewal_running;
    uint32_t renewal_begun; /* identity.renewals then */
    struct timer renewal_timer;
    uint64_t renewal_wait_ms;

    /* The way down: shutdown, then remove. */
    struct executor_req end;
    bool end_running, is_stopped, is_removed;

    struct timer timer;    /* not_before, or a removal to be repeated */
    struct timer failing;  /* until it is overdue */
    struct defer advance;  /* what others ask of us is done from the loop */
    char *host_ids_reason; /* of its container; NULL: none */
    TaskStatus status;     /* texts and ports are ours */
};

#endif
