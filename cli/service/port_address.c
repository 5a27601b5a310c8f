/* port_address.c - see port_address.h. */
#include "cli/service/port_address.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/spec/edit/spec.h"
#include "cli/spec/ports.h"
#include "common/json.h"
#include "common/mem.h"

/* swarmd 0.2 to 0.4 crashes when such a task starts. */
static int check_host_mode(struct app *a, long long port, struct err *e)
{
    CLEANUP(json_decrefp) json_t *nodes = NULL;
    size_t i;
    json_t *node;
    if (app_get(a, "/nodes", &nodes, e) < 0)
        return e->code;
    json_array_foreach(nodes, i, node) {
        const char *version = spec_text(node, "Description.Engine.EngineVersion");
        if (strverscmp(version, "0.2") >= 0 && strverscmp(version, "0.5") < 0)
            return err_set(e, ERR_PRECONDITION,
                           "port %lld has an address and mode=host, which node %s cannot run with "
                           "version %s: upgrade it, or use mode=ingress",
                           port, spec_text(node, "Description.Hostname"), version);
    }
    return 0;
}

int port_address_check(struct app *a, const json_t *spec, struct err *e)
{
    CLEANUP(json_decrefp) json_t *version = NULL;
    long long restricted = 0, in_host_mode = 0;
    struct cidr listen;
    size_t i;
    json_t *port;
    json_array_foreach(spec_get(spec, "EndpointSpec.Ports"), i, port) {
        if (!ports_find_listen(json_get(spec, "Labels"), port, &listen))
            continue;
        restricted = spec_number(port, "PublishedPort");
        in_host_mode = spec_says(port, "PublishMode", "host") ? restricted : in_host_mode;
    }
    if (restricted != 0 && app_get(a, "/version", &version, NULL) == 0 &&
        !spec_says(version, "Platform.Name", "Swarm"))
        app_warn(a,
                 "port %lld is open on ALL addresses: Docker's daemon cannot restrict a service's "
                 "port to one. Close it with a firewall",
                 restricted);
    return in_host_mode != 0 ? check_host_mode(a, in_host_mode, e) : 0;
}
