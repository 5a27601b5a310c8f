/* restart_policy.c - see restart_policy.h. */
#include "agent/swarmd/standalone/restart_policy.h"

bool restart_after_exit(const Standalone *o)
{
    if (!o->is_wanted)
        return false;
    if (o->restart == STANDALONE__RESTART__ON_FAILURE)
        return o->exit_code != 0 && (o->max_restarts == 0 || o->restarts < o->max_restarts);
    return o->restart != STANDALONE__RESTART__NO;
}

bool restart_with_daemon(const Standalone *o)
{
    return (o->restart == STANDALONE__RESTART__ALWAYS && o->started_ns != 0) ||
           restart_after_exit(o);
}

uint64_t restart_delay_ms(uint64_t last_ms, int64_t lived_ns)
{
    if (last_ms == 0 || lived_ns >= RESTART_LONG_LIFE_NS)
        return RESTART_DELAY_MS_MIN;
    return 2 * last_ms < RESTART_DELAY_MS_MAX ? 2 * last_ms : RESTART_DELAY_MS_MAX;
}
