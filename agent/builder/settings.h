/* settings.h - reads what Docker's users write about the build cache: the key "builder" of
 * daemon.json, and the filters of a prune. Pure. Results are the caller's; NULL on failure. */
#ifndef AGENT_BUILDER_SETTINGS_H
#define AGENT_BUILDER_SETTINGS_H

#include <jansson.h>

#include "common/err.h"

/* `text` is the key's value, or "". Returns {"gc": whether it is on, "policy": BUILDER_PRUNE
 * requests, "reserved","max_used","min_free": for the default policy, 0 if not set,
 * "host_network","insecure","devices": the entitlements}. */
json_t *builder_settings_read(const char *text, struct err *e);

/* Sets "unused_for_ns" and "filters" of a BUILDER_PRUNE request from Docker's filters, an object of
 * arrays of strings. `now_ns` is for an `until` that is a moment. */
int builder_settings_add_filters(json_t *prune, const json_t *filters, int64_t now_ns,
                                 struct err *e);

#endif
