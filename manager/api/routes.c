/* routes.c - every path of the cluster half, and who may use it. */
#include <stddef.h>
#include <string.h>

#include "common/api/api_version.h"
#include "common/log.h"
#include "common/mem.h"
#include "manager/api/handlers.h"
#include "manager/api/request/request.h"
#include "manager/api/swarm/clients.h"
#include "manager/api/swarm/recovery.h"
#include "manager/api/volumes/volumes.h"

/* clang-format off */
static const struct route routes[] = {
    {"GET",    "/swarm",                 ROUTE_READ,  swarm_inspect},
    {"POST",   "/swarm/update",          ROUTE_WRITE, swarm_update},
    {"GET",    "/swarm/unlockkey",       ROUTE_READ,  swarm_unlock_key},
    {"GET",    "/swarm.v1/info-swarm",   ROUTE_LOCAL, swarm_info},
    {"GET",    "/swarm.v1/metrics",      ROUTE_LOCAL, metrics_show},
    {"GET",    "/swarm.v1/request",      ROUTE_READ,  repeat_show},
    {"GET",    "/swarm.v1/services/*/explain", ROUTE_READ, services_explain},
    {"GET",    "/swarm.v1/rebalance",    ROUTE_READ,  rebalance_show},
    {"POST",   "/swarm.v1/services/*/move", ROUTE_WRITE, services_move},
    {"GET",    "/swarm.v1/services/*/history", ROUTE_READ, services_history},
    {"POST",   "/swarm.v1/services/*/pause", ROUTE_WRITE, services_pause},
    {"POST",   "/swarm.v1/services/*/resume", ROUTE_WRITE, services_resume},
    {"POST",   "/swarm.v1/services/*/promote", ROUTE_WRITE, services_promote},
    {"POST",   "/swarm.v1/services/*/abort", ROUTE_WRITE, services_abort},
    {"POST",   "/swarm.v1/networks/*/subnets", ROUTE_WRITE, networks_extend},
    {"GET",    "/swarm.v1/networks/verify", ROUTE_READ, networks_verify},
    {"GET",    "/swarm.v1/networks/*/verify", ROUTE_READ, networks_verify},
    {"GET",    "/swarm.v1/doctor/nodes", ROUTE_READ,  doctor_nodes},
    {"GET",    "/swarm.v1/networks/probe", ROUTE_READ, networks_probe},
    {"GET",    "/swarm.v1/networks/*/probe", ROUTE_READ, networks_probe},

    {"GET",    "/swarm.v1/volumes",      ROUTE_READ,  volumes_list},
    {"GET",    "/swarm.v1/volumes/*",    ROUTE_READ,  volumes_list},
    {"DELETE", "/swarm.v1/volumes/*",    ROUTE_WRITE, volumes_delete},
    {"POST",   "/swarm.v1/volumes/*/move", ROUTE_WRITE, volumes_move},
    {"POST",   "/swarm.v1/volumes/*/release", ROUTE_WRITE, volumes_release},

    {"GET",    "/swarm.v1/client-certs", ROUTE_READ,  clients_list},
    {"POST",   "/swarm.v1/client-certs/create", ROUTE_WRITE, clients_create},
    {"DELETE", "/swarm.v1/client-certs/*", ROUTE_WRITE, clients_revoke},
    {"GET",    API_ACCESS_PATH,          ROUTE_READ,  clients_watch},

    {"GET",    "/swarm.v1/backups",              ROUTE_LOCAL, backups_show},
    {"POST",   "/swarm.v1/backups/create",       ROUTE_READ,  backups_create},
    {"POST",   "/swarm.v1/backups/create-local", ROUTE_LOCAL, backups_create},
    {"POST",   "/swarm.v1/backups/schedule",     ROUTE_WRITE, backups_schedule},
    {"DELETE", "/swarm.v1/backups/schedule",     ROUTE_WRITE, backups_unschedule},
    {"GET",    "/swarm.v1/quorum",               ROUTE_LOCAL, quorum_show},
    {"POST",   "/swarm.v1/quorum/fence",         ROUTE_WRITE, quorum_fence},

    {"GET",    "/swarm.v1/stacks/*",           ROUTE_READ,  stacks_history},
    {"DELETE", "/swarm.v1/stacks/*",           ROUTE_WRITE, stacks_forget},
    {"GET",    "/swarm.v1/stacks/*/logs",      ROUTE_READ,  stacks_logs},
    {"POST",   "/swarm.v1/stacks/*/plan",      ROUTE_READ,  stacks_plan},
    {"POST",   "/swarm.v1/stacks/*/turns",     ROUTE_WRITE, stacks_turn_begin},
    {"POST",   "/swarm.v1/stacks/*/turn",      ROUTE_WRITE, stacks_turn_renew},
    {"DELETE", "/swarm.v1/stacks/*/turn",      ROUTE_WRITE, stacks_turn_end},
    {"POST",   "/swarm.v1/stacks/*/revisions", ROUTE_WRITE, stacks_record},
    {"POST",   "/swarm.v1/stacks/*/files",     ROUTE_WRITE, stacks_file_put},
    {"DELETE", "/swarm.v1/stacks/*/files",     ROUTE_WRITE, stacks_file_retire},

    {"GET",    "/nodes",                 ROUTE_LIST,  nodes_list},
    {"GET",    "/nodes/*",               ROUTE_READ,  nodes_inspect},
    {"POST",   "/nodes/*/update",        ROUTE_WRITE, nodes_update},
    {"DELETE", "/nodes/*",               ROUTE_WRITE, nodes_delete},

    {"GET",    "/services",              ROUTE_LIST,  services_list},
    {"POST",   "/services/create",       ROUTE_WRITE, services_create},
    {"GET",    "/services/*",            ROUTE_READ,  services_inspect},
    {"POST",   "/services/*/update",     ROUTE_WRITE, services_update},
    {"DELETE", "/services/*",            ROUTE_WRITE, services_delete},
    {"GET",    "/services/*/logs",       ROUTE_READ,  services_logs},

    {"GET",    "/tasks",                 ROUTE_LIST,  tasks_list},
    {"GET",    "/tasks/*",               ROUTE_READ,  tasks_inspect},
    {"GET",    "/tasks/*/logs",          ROUTE_READ,  tasks_logs},

    {"GET",    "/secrets",               ROUTE_READ,  secrets_list},
    {"POST",   "/secrets/create",        ROUTE_WRITE, secrets_create},
    {"GET",    "/secrets/*",             ROUTE_READ,  secrets_inspect},
    {"POST",   "/secrets/*/update",      ROUTE_WRITE, secrets_update},
    {"DELETE", "/secrets/*",             ROUTE_WRITE, secrets_delete},
    {"POST",   "/swarm.v1/secrets/set",  ROUTE_WRITE, secrets_set},
    {"POST",   "/swarm.v1/configs/set",  ROUTE_WRITE, configs_set},
    {"GET",    "/configs",               ROUTE_READ,  configs_list},
    {"POST",   "/configs/create",        ROUTE_WRITE, configs_create},
    {"GET",    "/configs/*",             ROUTE_READ,  configs_inspect},
    {"POST",   "/configs/*/update",      ROUTE_WRITE, configs_update},
    {"DELETE", "/configs/*",             ROUTE_WRITE, configs_delete},

    {"GET",    "/networks",              ROUTE_READ,  networks_list},
    {"POST",   "/networks/create",       ROUTE_WRITE, networks_create},
    {"POST",   "/networks/prune",        ROUTE_WRITE, networks_prune},
    {"GET",    "/networks/*",            ROUTE_READ,  networks_inspect},
    {"DELETE", "/networks/*",            ROUTE_WRITE, networks_delete},

    {"GET",    "/events",                ROUTE_LOCAL, events_stream},
};
/* clang-format on */

/* `path` against a pattern of which '*' stands for one segment that is not empty. */
static bool matches(const char *pattern, const char *path, const char **word, size_t *word_len)
{
    while (*pattern != '\0' && *pattern != '*') {
        if (*pattern++ != *path++)
            return false;
    }
    if (*pattern == '\0')
        return *path == '\0';
    *word = path;
    *word_len = strcspn(path, "/");
    return *word_len > 0 && strcmp(path + *word_len, pattern + 1) == 0;
}

const struct route *route_find(const char *method, const char *path, char **ret_word)
{
    for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
        const char *word = "";
        size_t n = 0;
        if (strcmp(routes[i].method, method) != 0 || !matches(routes[i].pattern, path, &word, &n))
            continue;
        *ret_word = xstrndup(word, n);
        return &routes[i];
    }
    return NULL;
}

void api_note_caller(const struct route *route, const char *caller)
{
    if (route->kind == ROUTE_WRITE)
        log_debug("api: %s %s by %s", route->method, route->pattern,
                  caller != NULL ? caller : "the local socket");
}
