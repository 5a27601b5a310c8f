/* swarm_rejoin.h - `swarm rejoin`: points this node at a manager's new address, or changes its own.
 */
#ifndef CLI_SWARM_REJOIN_H
#define CLI_SWARM_REJOIN_H

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag *const swarm_rejoin_flags[];

int swarm_rejoin(struct app *a, const struct opts *o, struct err *e);

#endif
