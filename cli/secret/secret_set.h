/* secret_set.h - what follows `secret set` and `config set`: the services roll. */
#ifndef CLI_SECRET_SET_H
#define CLI_SECRET_SET_H

#include <jansson.h>

#include "common/err.h"

struct app;
struct opts;

/* Sends `body`, that of a create, for the command's first argument; `noun` is "secret" or "config".
 * Waits as service_wait_flags say. 0, an exit code > 0 (app.h) or an error. */
int secret_set_send(struct app *a, const struct opts *o, const char *noun, const json_t *body,
                    struct err *e);

#endif
