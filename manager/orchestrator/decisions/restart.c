/* restart.c - see restart.h. */
#include "manager/orchestrator/decisions/restart.h"

#include "proto/task_state.h"

bool restart_ended_by_itself(const struct task *t)
{
    return t->state == TASK_STATE__COMPLETE || t->state == TASK_STATE__FAILED ||
           t->state == TASK_STATE__REJECTED;
}

static bool condition_holds(const struct task *ended, const RestartPolicy *policy)
{
    switch (policy != NULL ? policy->condition : RESTART_POLICY__CONDITION__ANY) {
    case RESTART_POLICY__CONDITION__NONE:
        return false;
    case RESTART_POLICY__CONDITION__ON_FAILURE:
        return ended->state != TASK_STATE__COMPLETE;
    default:
        return true;
    }
}

struct restart restart_decide(const struct task *ended, const TaskSpec *spec)
{
    const RestartPolicy *policy = spec->restart;
    bool has_delay = policy != NULL && policy->has_delay;
    int64_t delay_ns = has_delay ? policy->delay_ns : RESTART_DELAY_NS;
    int64_t window_ns = policy != NULL ? policy->window_ns : 0;
    uint64_t attempts_max = policy != NULL ? policy->max_attempts : 0;

    int64_t began_ns =
        ended->not_before_ns > ended->created_at_ns ? ended->not_before_ns : ended->created_at_ns;
    int64_t lived_ns = ended->status_at_ns - began_ns;
    uint32_t attempts = window_ns > 0 && lived_ns >= window_ns ? 0 : ended->attempt;

    struct restart r = {.attempt = attempts + 1};
    r.allowed = condition_holds(ended, policy) && (attempts_max == 0 || attempts < attempts_max);
    bool waits = (has_delay && delay_ns > 0 && ended->state != TASK_STATE__REJECTED) ||
                 (attempts > 0 && lived_ns < delay_ns);
    if (waits && __builtin_add_overflow(ended->status_at_ns, delay_ns, &r.not_before_ns))
        r.not_before_ns = INT64_MAX;
    return r;
}

struct restart restart_take_over(const struct task *stopped, int64_t now_ns)
{
    if (stopped->not_before_ns <= now_ns || stopped->state == TASK_STATE__RUNNING)
        return (struct restart){.allowed = true};
    return (struct restart){
        .allowed = true, .attempt = stopped->attempt, .not_before_ns = stopped->not_before_ns};
}

bool restart_ends_period(const struct task *t)
{
    return t->state == TASK_STATE__COMPLETE && task_has_period(t);
}
