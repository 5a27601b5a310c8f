/* alerts.h - a run of updates (updates.h) in which the managers also keep the timeline, and send
 * alerts to one webhook (`--fsm alerts`). */
#ifndef TESTS_SIM_ALERTS_H
#define TESTS_SIM_ALERTS_H

#include "tests/sim/sim.h"

struct sim_watch;

/* The tracker of one boot of a manager, and its alerts while it leads. */
struct sim_watch *sim_watch_new(struct sim_server *sv);
void sim_watch_lead(struct sim_watch *w, bool leads);

/* Sets sim->alerts, and adds the receiver. */
void sim_alerts_begin(struct sim *sim);
/* A manager has applied an entry. */
void sim_alerts_look(struct sim *sim, const struct store *s);
/* In the quiet: runs until the receiver knows all, and nothing is written any more. */
void sim_alerts_finish(struct sim *sim);

#endif
