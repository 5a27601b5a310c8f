/* spec_lists.h - flags that add to a list of a JSON body, a service's or a container's. Paths are
 * as spec_set() takes them; ERR_INVALID names the flag. */
#ifndef CLI_SPEC_LISTS_H
#define CLI_SPEC_LISTS_H

#include <jansson.h>

#include "cli/flags/opt.h"
#include "common/err.h"

struct item_kind;

struct spec_list {
    const char *flag; /* without -add and -rm */
    const char *path;
    const struct item_kind *kind;
};

/* "net_admin" becomes CAP_NET_ADMIN. On an update, what comes to `path` leaves `opposite`. */
void spec_lists_capabilities(json_t *spec, const struct opts *o, const char *flag, const char *path,
                             const char *opposite);

/* The variables of every --env-file, into the list at `env`. */
int spec_lists_env_files(json_t *spec, const struct opts *o, const char *env, struct err *e);

/* Every value of the `n` flags, whose kinds must not need names resolved. */
int spec_lists_add(json_t *spec, const struct opts *o, const struct spec_list *table, size_t n,
                   struct err *e);

#endif
