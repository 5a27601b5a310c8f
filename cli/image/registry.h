/* registry.h - registry logins, read from the config.json that `docker login` writes.
 *
 * Credential helpers are not run. The caller frees the strings that are returned. */
#ifndef CLI_IMAGE_REGISTRY_H
#define CLI_IMAGE_REGISTRY_H

struct app;
struct opts;

/* The value of X-Registry-Config: all logins. */
char *registry_config(void);

/* The value of X-Registry-Auth for `image`; NULL if there is no login. */
char *registry_auth(const char *image);

/* The same if --with-registry-auth is set, else NULL. Warns if there is no login. */
char *registry_auth_for_nodes(struct app *a, const struct opts *o, const char *image);

#endif
