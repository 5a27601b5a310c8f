/* docker_socket.c - see docker_socket.h. */
#include "agent/swarmd/docker_socket.h"

#include <string.h>
#include <unistd.h>

#include "agent/swarmd/api/api.h"
#include "agent/swarmd/node/options/options.h"
#include "common/linux/docker_paths.h"
#include "common/log.h"
#include "common/mem.h"

#define OPT_OUT_FILE "/etc/swarm/not-docker" /* the package reads it too, for the name docker */

int docker_socket_listen_for_containers(struct api *api, const char *data_root, gid_t group,
                                        struct err *e)
{
    const struct docker_paths paths = {.data_root = data_root};
    CLEANUP(freep) char *path = docker_paths_resolve(&paths, DOCKER_SOCKET_PATH);
    return api_listen_for_containers(api, path, group, e);
}

/* A second swarmd on a host has a socket of its own, and leaves the global path alone. */
static bool wants_dockers_path(const struct options *options)
{
    const struct docker_paths dockers = {0};
    bool is_default = false;
    for (char **text = options->hosts; *text != NULL; text++) {
        struct options_host host;
        struct err e;
        if (options_host_parse(options, *text, &host, &e) < 0 || !host.is_unix)
            continue;
        if (docker_paths_is_api_socket(&dockers, host.path))
            return false; /* it listens there already */
        is_default |= strcmp(host.path, OPTIONS_DEFAULT_SOCKET) == 0;
    }
    return is_default && access(OPT_OUT_FILE, F_OK) != 0;
}

void docker_socket_listen_for_clients(struct api *api, const struct options *options, gid_t group)
{
    struct err e;
    if (wants_dockers_path(options) && api_listen_unix(api, DOCKER_SOCKET_PATH, group, &e) < 0)
        log_info("%s -> docker clients on this host need DOCKER_HOST=" OPTIONS_DEFAULT_HOST, e.msg);
}
