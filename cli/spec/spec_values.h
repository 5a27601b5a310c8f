/* spec_values.h - flags that set one value of a JSON body, a service's or a container's. */
#ifndef CLI_SPEC_VALUES_H
#define CLI_SPEC_VALUES_H

#include <jansson.h>

#include "cli/flags/opt.h"
#include "common/err.h"

enum spec_value_kind {
    K_TEXT,
    K_CHOICE,
    K_DURATION,
    K_SIZE,
    K_SIZE_LIMIT, /* or -1 */
    K_CPUS,
    K_UINT,
    K_INT,   /* -1000 to 1000 */
    K_LIMIT, /* -1: none */
    K_RATIO,
    K_SWITCH,      /* goes away when it is false, as the API's encoder does it */
    K_SWITCH_KEPT, /* does not */
    K_WORDS
};

#define SPEC_VALUE_FLAG_KIND(kind)                                                                 \
    ((kind) == K_SWITCH || (kind) == K_SWITCH_KEPT ? FLAG_SWITCH : FLAG_TEXT)

struct spec_value {
    const char *flag;
    const char *path; /* as spec_set() takes it */
    enum spec_value_kind kind;
    const char *choices; /* of K_CHOICE: "a|b" */
};

/* Applies those of the `n` flags that were given. ERR_INVALID names the flag. */
int spec_values_set(json_t *spec, const struct opts *o, const struct spec_value *table, size_t n,
                    struct err *e);

/* --health-cmd and --no-healthcheck, into the check at `path`; after the other --health flags. */
int spec_values_health(json_t *spec, const struct opts *o, const char *path, struct err *e);

/* The part of spec_apply() for the health check's command and the number of tasks. */
int spec_apply_values(json_t *spec, const struct opts *o, struct err *e);

#endif
