/* container_json.h - a container as `docker ps` and `docker inspect` read it. Pure. */
#ifndef AGENT_API_CONTAINER_JSON_H
#define AGENT_API_CONTAINER_JSON_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/api/containers/name_pattern.h"
#include "agent/container/containers.h"
#include "common/buf.h"
#include "proto/filters.h"

json_t *container_summary_json(const struct container_view *v, int64_t now_ns);
json_t *container_inspect_json(const struct container_view *v);

/* "Up 3 minutes (healthy)", "Exited (137) 2 hours ago", "Created". */
void container_status(struct buf *out, const struct container_view *v, int64_t now_ns);
/* "Less than a second", "3 minutes", "About an hour", as Docker rounds. */
void container_duration(struct buf *out, int64_t ns);
const char *container_state_word(const struct container_view *v); /* "running" */

/* ---- filters of GET /containers/json ---- */

struct container_filter {
    struct filters given;
    struct name_patterns names;
    bool all; /* also those that do not run; a filter for status says so too */
    /* Containers that `before` and `since` name; 0: not said. */
    int64_t before_ns, since_ns;
};

extern const char *const container_filter_keys[]; /* for filters_parse() */
/* ERR_INVALID for an unknown status, or too much of a pattern. Sets `all`, and `names`, which the
 * caller ends whatever is returned; before and since are the caller's. */
int container_filter_check(struct container_filter *f, struct err *e);
bool container_filter_matches(struct container_filter *f, const struct container_view *v);
/* The filter `expose`, which the former leaves out: it is of the Ports that `docker ps` shows. */
bool container_filter_exposes(const struct container_filter *f, const json_t *summary);

#endif
