/* container_items.h - the flags of a container that have a grammar of their own.
 *
 * Each function adds one value to the body of a create. ERR_INVALID says what is expected. Paths of
 * the host that begin with "." are below our working directory. */
#ifndef CLI_CONTAINER_ITEMS_H
#define CLI_CONTAINER_ITEMS_H

#include <jansson.h>

#include "common/err.h"

/* NAME=VALUE; NAME is taken from here, and if we have none, the image's is taken away. */
int container_add_env(json_t *body, const char *text, struct err *e);
/* TARGET, or NAME|PATH:TARGET[:OPTIONS] */
int container_add_volume(json_t *body, const char *text, struct err *e);
/* see mounts.h */
int container_add_mount(json_t *body, const char *text, struct err *e);
/* TARGET[:OPTIONS] */
int container_add_tmpfs(json_t *body, const char *text, struct err *e);
/* NAME:IP or NAME=IP; the address may be host-gateway */
int container_add_host(json_t *body, const char *text, struct err *e);
/* KEY=VALUE or no-new-privileges; the file of seccomp=FILE is read here */
int container_add_security(json_t *body, const char *text, struct err *e);

#endif
