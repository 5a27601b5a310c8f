/* docker_paths.h - the host path behind a bind source that names one of Docker's own paths.
 *
 *     /var/run/docker.sock, or a socket of our API    the API socket for containers
 *     /var/lib/docker                                 the data root
 *     /var/lib/docker/containers/...                  the same below the data root
 *     /var/lib/docker/volumes                         the same
 *     /var/lib/docker/volumes/NAME/...                the same, if we have that volume
 *
 * The socket for containers lies in the data root, whose file system can be id-mapped where the
 * tmpfs of /run cannot. Safe in any thread. */
#ifndef COMMON_DOCKER_PATHS_H
#define COMMON_DOCKER_PATHS_H

#include <stdbool.h>

#define DOCKER_SOCKET_PATH "/var/run/docker.sock"

struct docker_paths {
    const char *data_root;
    char *const *api_hosts; /* swarmd's -H values; NULL-terminated, or NULL */
};

bool docker_paths_is_api_socket(const struct docker_paths *paths, const char *source);

/* Is it Docker's directory of volumes, or one above that? Docker makes such a bind rslave. */
bool docker_paths_contains_volumes(const char *source);

/* What to mount for `source`: a copy of it if it is none of these. The caller frees it. */
char *docker_paths_resolve(const struct docker_paths *paths, const char *source);

#endif
