/* credential_helper.h - runs docker-credential-NAME, found in $PATH.
 *
 * The protocol is that of docker-credential-helpers: the action is the only argument, the request
 * goes to standard input, and the response or the error comes on standard output. Logins are as in
 * credentials.h. */
#ifndef CLI_CREDENTIAL_HELPER_H
#define CLI_CREDENTIAL_HELPER_H

#include <jansson.h>

#include "common/err.h"

/* `*ret` is NULL if the helper has no login for `server`. */
int credential_helper_get(const char *name, const char *server, json_t **ret, struct err *e);

/* An object whose keys are the servers that it has logins for. */
int credential_helper_list(const char *name, json_t **ret, struct err *e);

int credential_helper_store(const char *name, const char *server, const json_t *login,
                            struct err *e);

/* Succeeds also if there was no login. */
int credential_helper_erase(const char *name, const char *server, struct err *e);

#endif
