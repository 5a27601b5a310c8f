/* credentials.h - registry logins, kept where the docker CLI keeps them: with the credential helper
 * that credHelpers or credsStore names, else under auths in config.json.
 *
 * A login is the Engine API's AuthConfig: username and password, or identitytoken or registrytoken.
 * A `server` is a host with an optional port, or a URL. */
#ifndef CLI_CREDENTIALS_H
#define CLI_CREDENTIALS_H

#include <jansson.h>

#include "common/err.h"

struct app;

/* The name under which the server's login is stored: its host and port, and for Docker Hub, which
 * "" also means, https://index.docker.io/v1/. The caller frees. */
char *credentials_key(const char *server);

/* The login, with its serveraddress; NULL if there is none. $DOCKER_AUTH_CONFIG is the last place
 * to look. A helper that fails causes a warning, because public images need no login. */
json_t *credentials_get(struct app *a, const char *server);

/* All logins, by key. */
json_t *credentials_get_all(struct app *a);

/* Warns if the login is stored unencrypted. */
int credentials_store(struct app *a, const char *server, const json_t *login, struct err *e);

/* Removes the login under every form of its key. */
int credentials_erase(struct app *a, const char *server, struct err *e);

#endif
