/* handlers.c - see handlers.h. */
#include "agent/api/handlers.h"

#include <assert.h>

#include "agent/api/access/admit.h"
#include "agent/api/access/audit.h"
#include "agent/api/containers/containers.h"
#include "agent/api/events/events.h"
#include "agent/api/exec/exec.h"
#include "agent/api/images/images.h"
#include "agent/api/metrics/metrics.h"
#include "agent/api/networks/networks.h"
#include "agent/api/stacks/command.h"
#include "agent/api/swarm/swarm.h"
#include "agent/api/system/system.h"
#include "agent/api/volumes/volumes.h"
#include "common/api/routes.h"
#include "common/mem.h"

static api_handler *const handlers[] = {
#define ROUTE_ROW(method, pattern, role, audit, retry, swarmd, in_swarmd, manager, in_manager)     \
    (in_swarmd),
#include "common/api/routes.def"
};

api_handler *route_handler(const struct route *route)
{
    size_t row = (size_t)(route - routes);
    assert(row < ARRAY_SIZE(handlers));
    assert(handlers[row] != NULL);
    return handlers[row];
}
