/* route.c - see route.h. */
#include "agent/api/route.h"

#include <string.h>

#include "agent/api/access/audit.h"
#include "agent/api/handlers.h"
#include "agent/api/metrics/metrics.h"
#include "common/mem.h"

/* Docker's own order does not matter: no two lines fit the same request, but where a literal is
 * meant to win over a star; it stands first then. A new route is closed over TLS until rights.c has
 * a line for it. */
// clang-format off
static const struct route routes[] = {
    {"GET",    "/_ping",                 ROUTE_LOCAL, api_ping,              NULL},
    {"HEAD",   "/_ping",                 ROUTE_LOCAL, api_ping,              NULL},
    {"GET",    "/version",               ROUTE_LOCAL, api_version,           NULL},
    {"GET",    "/info",                  ROUTE_LOCAL, api_info,              NULL},
    {"GET",    "/system/df",             ROUTE_LOCAL, api_disk_usage,        NULL},
    {"GET",    "/events",                ROUTE_LOCAL, api_events,            NULL},
    {"GET",    "/metrics",               ROUTE_LOCAL, api_metrics,           NULL},
    {"POST",   "/auth",                  ROUTE_LOCAL, api_auth,              NULL},

    {"POST",   "/swarm/init",            ROUTE_LOCAL, api_swarm_init,        NULL},
    {"POST",   "/swarm/join",            ROUTE_LOCAL, api_swarm_join,        NULL},
    {"POST",   "/swarm/leave",           ROUTE_LOCAL, api_swarm_leave,       NULL},
    {"POST",   "/swarm/unlock",          ROUTE_LOCAL, api_swarm_unlock,      NULL},
    {"GET",    "/swarm.v1/doctor/host",  ROUTE_LOCAL, api_doctor_host,       NULL},
    {"GET",    "/swarm.v1/doctor/data-path", ROUTE_LOCAL, api_doctor_data_path, NULL},
    {"POST",   "/swarm.v1/rejoin",       ROUTE_LOCAL, api_swarm_rejoin,      NULL},
    {"POST",   "/swarm.v1/restore",      ROUTE_HEAD,  api_swarm_restore,     NULL},
    {"GET",    "/swarm.v1/audit",        ROUTE_LOCAL, api_audit,             NULL},

    {"GET",    "/images/json",           ROUTE_LOCAL, api_image_list,        NULL},
    {"POST",   "/images/create",         ROUTE_HEAD,  api_image_create,      NULL},
    {"POST",   "/images/load",           ROUTE_HEAD,  api_image_load,        NULL},
    {"POST",   "/images/prune",          ROUTE_LOCAL, api_image_prune,       NULL},
    {"GET",    "/images/search",         ROUTE_LATER, NULL, "searching a registry is not supported: use its web pages"},
    {"GET",    "/images/get",            ROUTE_LOCAL, api_image_save,        NULL},
    {"GET",    "/images/**/get",         ROUTE_LOCAL, api_image_save,        NULL},
    {"GET",    "/images/**/json",        ROUTE_LOCAL, api_image_inspect,     NULL},
    {"GET",    "/images/**/history",     ROUTE_LOCAL, api_image_history,     NULL},
    {"POST",   "/images/**/tag",         ROUTE_LOCAL, api_image_tag,         NULL},
    {"POST",   "/images/**/push",        ROUTE_HEAD,  api_image_push,        NULL},
    {"DELETE", "/images/**",             ROUTE_LOCAL, api_image_remove,      NULL},
    {"GET",    "/distribution/**/json",  ROUTE_LOCAL, api_distribution,      NULL},
    {"POST",   "/commit",                ROUTE_LOCAL, api_commit,            NULL},
    {"POST",   "/build",                 ROUTE_HEAD,  api_build,             NULL},
    {"POST",   "/build/prune",           ROUTE_LOCAL, api_build_prune,       NULL},
    {"GET",    "/plugins",               ROUTE_LOCAL, api_plugin_list,       NULL},

    {"GET",    "/containers/json",       ROUTE_LOCAL, api_container_list,    NULL},
    {"GET",    "/containers/*/json",     ROUTE_LOCAL, api_container_inspect, NULL},
    {"GET",    "/containers/*/logs",     ROUTE_LOCAL, api_container_logs,    NULL},
    {"GET",    "/containers/*/stats",    ROUTE_LOCAL, api_container_stats,   NULL},
    {"GET",    "/containers/*/top",      ROUTE_LOCAL, api_container_top,     NULL},
    {"POST",   "/containers/prune",      ROUTE_LOCAL, api_container_prune,   NULL},
    {"POST",   "/containers/create",     ROUTE_LOCAL, api_container_create,  NULL},
    {"POST",   "/containers/*/start",    ROUTE_LOCAL, api_container_start,   NULL},
    {"POST",   "/containers/*/stop",     ROUTE_LOCAL, api_container_stop,    NULL},
    {"POST",   "/containers/*/restart",  ROUTE_LOCAL, api_container_restart, NULL},
    {"POST",   "/containers/*/kill",     ROUTE_LOCAL, api_container_kill,    NULL},
    {"POST",   "/containers/*/wait",     ROUTE_LOCAL, api_container_wait,    NULL},
    {"POST",   "/containers/*/pause",    ROUTE_LOCAL, api_container_pause,   NULL},
    {"POST",   "/containers/*/unpause",  ROUTE_LOCAL, api_container_unpause, NULL},
    {"POST",   "/containers/*/rename",   ROUTE_LOCAL, api_container_rename,  NULL},
    {"POST",   "/containers/*/update",   ROUTE_LOCAL, api_container_update,  NULL},
    {"POST",   "/containers/*/attach",   ROUTE_LOCAL, api_container_attach,  NULL},
    {"POST",   "/containers/*/resize",   ROUTE_LOCAL, api_container_resize,  NULL},
    {"DELETE", "/containers/*",          ROUTE_LOCAL, api_container_remove,  NULL},
    {"POST",   "/containers/*/exec",     ROUTE_LOCAL, api_exec_create,       NULL},
    {"POST",   "/exec/*/start",          ROUTE_LOCAL, api_exec_start,        NULL},
    {"GET",    "/exec/*/json",           ROUTE_LOCAL, api_exec_inspect,      NULL},
    {"POST",   "/exec/*/resize",         ROUTE_LOCAL, api_exec_resize,       NULL},
    {"HEAD",   "/containers/*/archive",  ROUTE_LOCAL, api_archive_stat,      NULL},
    {"GET",    "/containers/*/archive",  ROUTE_LOCAL, api_archive_get,       NULL},
    {"PUT",    "/containers/*/archive",  ROUTE_HEAD,  api_archive_put,       NULL},
    {"GET",    "/containers/*/changes",  ROUTE_LOCAL, api_container_changes, NULL},
    {"GET",    "/containers/*/export",   ROUTE_LOCAL, api_container_export,  NULL},

    {"GET",    "/swarm.v1/volumes/*/archive", ROUTE_LOCAL, api_volume_backup, NULL},
    {"PUT",    "/swarm.v1/volumes/*/archive", ROUTE_HEAD, api_volume_restore, NULL},
    {"GET",    "/volumes",               ROUTE_LOCAL, api_volume_list,       NULL},
    {"POST",   "/volumes/create",        ROUTE_LOCAL, api_volume_create,     NULL},
    {"POST",   "/volumes/prune",         ROUTE_LOCAL, api_volume_prune,      NULL},
    {"GET",    "/volumes/*",             ROUTE_LOCAL, api_volume_inspect,    NULL},
    {"DELETE", "/volumes/*",             ROUTE_LOCAL, api_volume_remove,     NULL},

    {"GET",    "/networks",              ROUTE_LOCAL, api_network_list,      NULL},
    {"POST",   "/networks/create",       ROUTE_LOCAL, api_network_create,    NULL},
    {"POST",   "/networks/prune",        ROUTE_LOCAL, api_network_prune,     NULL},
    {"GET",    "/networks/*",            ROUTE_LOCAL, api_network_inspect,   NULL},
    {"DELETE", "/networks/*",            ROUTE_LOCAL, api_network_remove,    NULL},
    {"POST",   "/networks/*/connect",    ROUTE_LOCAL, api_network_connect,   NULL},
    {"POST",   "/networks/*/disconnect", ROUTE_LOCAL, api_network_disconnect, NULL},

    {"*",      "/swarm",                 ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/swarm/*",               ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/services",              ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/services/**",           ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/tasks",                 ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/tasks/**",              ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/nodes",                 ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/nodes/**",              ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/secrets",               ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/secrets/**",            ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/configs",               ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/configs/**",            ROUTE_CLUSTER, NULL, NULL},
    {"*",      "/swarm.v1/**",           ROUTE_CLUSTER, NULL, NULL},
};
// clang-format on

bool route_matches(const char *pattern, const char *path, const char **ret, size_t *ret_len)
{
    *ret = "";
    *ret_len = 0;
    const char *star = strchr(pattern, '*');
    if (star == NULL)
        return strcmp(pattern, path) == 0;

    bool many = star[1] == '*';
    const char *tail = star + (many ? 2 : 1);
    size_t head_len = (size_t)(star - pattern), n = strlen(path);
    if (strncmp(pattern, path, head_len) != 0)
        return false;
    const char *from = path + head_len;

    const char *next_star = strchr(tail, '*'); /* only in a pattern with two single stars */
    if (next_star != NULL) {
        size_t seg = strcspn(from, "/");
        const char *rest;
        size_t rest_len;
        if (seg == 0 || !route_matches(tail, from + seg, &rest, &rest_len))
            return false;
        *ret = from;
        *ret_len = seg;
        return true;
    }
    size_t tail_len = strlen(tail);
    if (n < head_len + tail_len + 1)
        return false;
    size_t len = n - head_len - tail_len;
    if (strcmp(from + len, tail) != 0 || (!many && memchr(from, '/', len) != NULL))
        return false;
    *ret = from;
    *ret_len = len;
    return true;
}

const struct route *route_find(const char *method, const char *path, char **ret_name)
{
    const char *name;
    size_t len;
    for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
        const struct route *route = &routes[i];
        if ((strcmp(route->method, "*") != 0 && strcmp(route->method, method) != 0) ||
            !route_matches(route->pattern, path, &name, &len))
            continue;
        *ret_name = xstrndup(name, len);
        return route;
    }
    return NULL;
}
