/* docker_socket.h - the API under Docker's socket path, for the host's clients and for containers.
 */
#ifndef AGENT_DOCKER_SOCKET_H
#define AGENT_DOCKER_SOCKET_H

#include <sys/types.h>

#include "common/err.h"

struct api;
struct options;

/* Listens on the socket that containers get for a bind of Docker's (common/linux/docker_paths.h).
 */
int docker_socket_listen_for_containers(struct api *api, const char *data_root, gid_t group,
                                        struct err *e);

/* Listens on /var/run/docker.sock, if this is the host's default swarmd and nobody else has that
 * path. Otherwise the log says why not. Call it after the sockets of -H are open. */
void docker_socket_listen_for_clients(struct api *api, const struct options *options, gid_t group);

#endif
