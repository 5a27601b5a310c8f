/* bindings.h - the ports of a container: what --publish and --expose say. Pure.
 *
 *     80  8080:80  127.0.0.1::53/udp  [::1]:9000-9001:90-91  [[address:]host port:]port[/protocol]
 *     7000-7005:70                                           any one of these
 *     published=8080,target=80,protocol=udp
 *
 * Both change the body of a create; ERR_INVALID says what is wrong. */
#ifndef CLI_BINDINGS_H
#define CLI_BINDINGS_H

#include <jansson.h>

#include "common/err.h"

int bindings_publish(json_t *body, const char *text, struct err *e);
int bindings_expose(json_t *body, const char *text, struct err *e);

#endif
