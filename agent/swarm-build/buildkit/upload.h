/* upload.h - a context that arrives as an archive: `docker build - <context.tar`. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_UPLOAD_H
#define AGENT_SWARM_BUILD_BUILDKIT_UPLOAD_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

struct engine;
struct upload;

/* From the loop; none comes after upload_free(). */
struct upload_ops {
    void (*on_drain)(void *arg);
    /* Once; a failure may come before the end. `dir` is there until upload_free(). */
    void (*on_done)(void *arg, const char *dir, const struct err *e);
};

/* NULL on failure. */
struct upload *upload_new(struct engine *en, const struct upload_ops *ops, void *arg,
                          struct err *e);
bool upload_write(struct upload *u, const void *p, size_t n); /* false: wait for on_drain() */
void upload_end(struct upload *u);
void upload_free(struct upload *u); /* NULL is fine */

#endif
