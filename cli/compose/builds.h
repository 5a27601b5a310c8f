/* builds.h - the images that a model's `build` keys describe. */
#ifndef CLI_COMPOSE_BUILDS_H
#define CLI_COMPOSE_BUILDS_H

#include <jansson.h>

#include "common/err.h"

struct compose;

/* Sets *ret to a new object from image name to build, in the order in which to build them. A build
 * has the keys of the file, completed:
 *
 *     context, dockerfile, additional_contexts   absolute paths or URLs; `service:NAME` is an image
 *     args                                       all have values
 *     secrets                                    id -> {"file": PATH} or {"value": TEXT}
 *
 * The images with a project's mounted files follow, with the keys of project_contents.h.
 *
 * In the model, a service without `image` gets STACK-SERVICE, and the secrets that only builds use
 * are removed. ERR_INVALID names the place. An edited source (source.h) has no builds. */
int builds_take(struct compose *c, const char *stack, json_t **ret, struct err *e);

#endif
