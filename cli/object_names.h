/* object_names.h - the names of a daemon's services, nodes, images and so on, for completion. */
#ifndef CLI_OBJECT_NAMES_H
#define CLI_OBJECT_NAMES_H

#include <jansson.h>
#include <stddef.h>

struct opts;

/* Returns an object whose keys are the names of all objects of `kind` ("service" or "SERVICE", of
 * `kind_len` bytes). It is empty if there is no such kind, or if the daemon at `host` does not
 * answer quickly. `global` has the TLS flags. */
json_t *object_names(const char *host, const struct opts *global, const char *kind,
                     size_t kind_len);

#endif
