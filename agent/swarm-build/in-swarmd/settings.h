/* settings.h - reads what Docker's users write about the build cache: the key "builder" of
 * daemon.json, and the filters of a prune. Pure. Results are the caller's; NULL on failure. */
#ifndef AGENT_SWARM_BUILD_IN_SWARMD_SETTINGS_H
#define AGENT_SWARM_BUILD_IN_SWARMD_SETTINGS_H

#include <jansson.h>

#include "common/err.h"
#include "proto/build.pb-c.h"

/* `text` is the key's value, or "". Sets only the members that come from it. */
BuildSettings *builder_settings_read(const char *text, struct err *e);

/* Sets the age and the filters of `rule`, a message on the heap, from Docker's filters: an object
 * of arrays of strings. `now_ns` is for an `until` that is a moment. */
int builder_settings_add_filters(BuildCacheRule *rule, const json_t *filters, int64_t now_ns,
                                 struct err *e);

#endif
