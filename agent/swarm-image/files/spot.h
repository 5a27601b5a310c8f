/* spot.h - what a path of `docker cp` names below a root, and how the API describes it.
 *
 * As in Docker: ".." is taken away before anything is looked up; links on the way are followed, and
 * the last one only if "/" or "/." stands behind it. */
#ifndef AGENT_SWARM_IMAGE_SPOT_H
#define AGENT_SWARM_IMAGE_SPOT_H

#include <jansson.h>
#include <sys/stat.h>

#include "common/err.h"

struct spot {
    int dir;
    const char *name; /* in `dir`; "." if it is that itself */
    const char *base; /* what an archive calls it: the last name, "." or "/" */
    char *path;       /* clean and absolute */
    struct stat st;
};

/* ERR_NOT_FOUND if there is nothing; ERR_INVALID in /proc and the like. spot_done() either way. */
int spot_find(struct spot *s, int root, const char *path, struct err *e);
void spot_done(struct spot *s);

/* X-Docker-Container-Path-Stat: {"name","size","mode" (Go's),"mtime","linkTarget"}. The target of
 * a link is where all links lead in the end, be anything there or not. */
json_t *spot_json(const struct spot *s, int root);

#endif
