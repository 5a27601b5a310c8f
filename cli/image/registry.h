/* registry.h - registry logins as request headers. The caller frees the returned strings. */
#ifndef CLI_IMAGE_REGISTRY_H
#define CLI_IMAGE_REGISTRY_H

struct app;
struct opts;

/* The value of X-Registry-Config: all logins. */
char *registry_config(struct app *a);

/* The value of X-Registry-Auth for `image`; NULL if there is no login. */
char *registry_auth(struct app *a, const char *image);

/* The same if --with-registry-auth is set, else NULL. Warns if there is no login. */
char *registry_auth_for_nodes(struct app *a, const struct opts *o, const char *image);

#endif
