/* api_sockets.h - the sockets on which swarmd serves its API and its metrics. */
#ifndef AGENT_API_SOCKETS_H
#define AGENT_API_SOCKETS_H

#include "common/err.h"

struct api;
struct options;

/* Listens on those that the options name, and on those of docker_socket.h. They close with `api`.
 */
int api_sockets_open(struct api *api, const struct options *o, struct err *e);

#endif
