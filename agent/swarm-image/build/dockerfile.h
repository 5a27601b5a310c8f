/* dockerfile.h - which images a Dockerfile stands on. That is all we read of one: the rest is
 * buildah's. Pure. */
#ifndef AGENT_SWARM_IMAGE_DOCKERFILE_H
#define AGENT_SWARM_IMAGE_DOCKERFILE_H

#include <jansson.h>

/* An array of what FROM, `COPY --from=` and `RUN --mount=from=` name, each once, with the ARGs
 * before the first FROM filled in (`args`, an object or NULL, overrides them); not stages, nor
 * `scratch`. Ends with the stage `target`, if there is one of that name. The caller's. */
json_t *dockerfile_bases(const char *text, const json_t *args, const char *target);

#endif
