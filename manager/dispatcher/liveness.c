/* liveness.c - see liveness.h. */
#include "manager/dispatcher/liveness.h"

/* Outlasts 5 s without a network, with the heartbeat before it and a new session after it. */
#define BLIP_MS            8000
#define BLIP_PERIOD_MS_MIN 1000 /* an operator who sets a shorter period wants quick verdicts */

struct liveness_times liveness_times(uint64_t period_ms)
{
    /* Down: three periods without a network are no loss. To them comes the age of the last
     * heartbeat before, up to 1.1 periods, and what TCP takes to repeat the next one afterwards
     * (some 200 ms, see tune_tcp() in common/net/stream_connect.c). */
    return (struct liveness_times){period_ms, period_ms * 3, period_ms * 47 / 10,
                                   period_ms >= BLIP_PERIOD_MS_MIN ? BLIP_MS : 0};
}

enum liveness liveness_of(uint64_t silent_ms, const struct liveness_times *t)
{
    return silent_ms >= t->down_ms      ? LIVENESS_DOWN
           : silent_ms >= t->suspect_ms ? LIVENESS_SUSPECT
                                        : LIVENESS_ALIVE;
}

bool liveness_is_mass(size_t suspects, size_t nodes)
{
    return suspects > 1 && suspects * 3 > nodes;
}
