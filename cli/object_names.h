/* object_names.h - the names of a daemon's services, nodes, images and so on, for completion and
 * for suggestions. */
#ifndef CLI_OBJECT_NAMES_H
#define CLI_OBJECT_NAMES_H

#include <jansson.h>
#include <stddef.h>

struct app;

/* Returns an object whose keys are the names of all objects of `kind` ("service" or "SERVICE", of
 * `kind_len` bytes). It is empty if there is no such kind, or if the daemon of `a` does not
 * answer quickly. */
json_t *object_names(struct app *a, const char *kind, size_t kind_len);

#endif
