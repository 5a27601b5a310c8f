/* fetch_child.h - the fetcher's own side, over libcurl, in SANDBOX_FETCH. See fetcher.h. */
#ifndef AGENT_SWARM_IMAGE_FETCH_CHILD_H
#define AGENT_SWARM_IMAGE_FETCH_CHILD_H

#include "agent/swarm-image/registry/endpoint.h"
#include "agent/swarm-image/registry/fetcher.h"

#define FETCH_CHILD_FD 3

struct fetch_child_args {
    const struct job *job;
    struct endpoint *endpoints;
    size_t endpoints_len;
};

/* For sandbox_spawn(); end when their socket does. */
int fetch_child_run(void *args);
int push_child_run(void *args); /* push_child.c */

/* What both say and hear. False: the keeper has closed its end. The file is the caller's. */
void fetch_child_tell(const struct fetch_event *ev);
bool fetch_child_hear(struct fetch_request *ret, int *ret_file);

#endif
