/* info.h - /version and /info as Docker's clients read them, from facts. Pure. */
#ifndef AGENT_API_INFO_H
#define AGENT_API_INFO_H

#include <jansson.h>

#include "agent/swarmd/api/api.h"

/* The release of Docker that introduced API_VERSION. Clients compare the engine's version with
 * Docker's numbers, so ours is reported beside it: as the component "Swarm", and as SwarmVersion.
 */
#define INFO_ENGINE_VERSION "29.3.0"

struct info_input {
    const struct api_host *host;
    const struct node_info *node;
    const struct session_manager *managers; /* known */
    size_t n_managers;
    const json_t *swarm; /* the manager's word on the swarm: info.Swarm; NULL: none */
    json_t *cdi_devices; /* an object with their names as keys; may be NULL */
    size_t containers, running, paused, images, event_readers;
    size_t open_files, threads;
    const char *backing_fs; /* of the data directory: "extfs" */
    bool ip_forward, limits_swap;
    bool limits_memory, limits_cpu, limits_cpuset, limits_pids; /* it has that cgroup controller */
    char *const *plain_addresses; /* NULL-terminated: where anybody may speak to us; NULL: none */
    const struct findings *firewall; /* may be NULL */
    const char *plugin_warning;      /* may be NULL */
    const char *log_warning;         /* may be NULL */
    int64_t now_ns;
    unsigned api_minor; /* of the request */
};

json_t *info_json(const struct info_input *in);
json_t *version_json(const struct api_host *host);

/* The Swarm header of _ping: "inactive", "active/manager", ... */
const char *info_swarm_header(const struct node_info *node);

#endif
