/* api_sockets.h - the sockets on which swarmd serves its API and its metrics. */
#ifndef AGENT_API_SOCKETS_H
#define AGENT_API_SOCKETS_H

#include "common/err.h"

struct api;
struct options;

/* Opens the socket that containers and plugins mount. Its clients wait for api_sockets_open(). */
int api_sockets_open_early(struct api *api, const struct options *o, struct err *e);

/* Listens on those that the options name, and on Docker's. They all close with `api`. */
int api_sockets_open(struct api *api, const struct options *o, struct err *e);

#endif
