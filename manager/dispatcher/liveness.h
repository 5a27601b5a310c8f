/* liveness.h - when silence means a node is lost: the arithmetic, without clock or timers.
 *
 *     heard ──3 s──► suspect (out of the load balancers) ──5 s──► down (tasks are replaced)
 *
 * with agents that send every second; the times follow the period (period.h). Beside
 * returns.h, two things hold it back: a node that said it would be back (a restart of swarmd) is
 * given its time; and when many fall silent at once the fault is more likely ours or the network's,
 * so nothing is declared down for a while. */
#ifndef MANAGER_DISPATCHER_LIVENESS_H
#define MANAGER_DISPATCHER_LIVENESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LIVENESS_GOODBYE_MS_MAX 30000
#define LIVENESS_MASS_WINDOW_MS 10000 /* so many within this time are "at once" */
#define LIVENESS_MASS_HOLD_MS   15000
#define LIVENESS_NEW_LEADER_MS  1500 /* beside the down time: agents must find the new leader */

struct liveness_times {
    uint64_t period_ms; /* between an agent's heartbeats */
    uint64_t suspect_ms;
    uint64_t down_ms;
    uint64_t blip_ms; /* a silence that was not announced must also last this long to mean down */
};

struct liveness_times liveness_times(uint64_t period_ms);

enum liveness { LIVENESS_ALIVE, LIVENESS_SUSPECT, LIVENESS_DOWN };

/* What a silence of `silent_ms` means. */
enum liveness liveness_of(uint64_t silent_ms, const struct liveness_times *t);

/* More than one node, and more than a third of all. */
bool liveness_is_mass(size_t suspects, size_t nodes);

#endif
