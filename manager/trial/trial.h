/* trial.h - answers the orchestrator's question whether an update's new tasks pass its gate.
 *
 *     ASKED ─► a round (round.h): GATE_ASK for each of its tasks ─► GATE_ANSWER ─► PASSED, FAILED
 *                 ▲                   └─ again every TRIAL_AGAIN_MS        │
 *                 └──────── TRIAL_AGAIN_MS later ── it decides nothing ────┘
 *
 * Lives on the leader only. */
#ifndef MANAGER_TRIAL_TRIAL_H
#define MANAGER_TRIAL_TRIAL_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

#define TRIAL_AGAIN_MS 1000

struct loop;
struct node_calls;
struct route_traffic;
struct store;
struct trials;

/* Borrows all. */
struct trials *trials_new(struct loop *loop, struct store *store,
                          const struct route_traffic *traffic, struct node_calls *calls);
void trials_free(struct trials *all); /* NULL is fine */

#endif
