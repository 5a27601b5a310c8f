/* project_ports.c - decides which of a project's ports are published. */
#include <fnmatch.h>

#include "cli/compose/project.h"
#include "cli/spec/edit/spec.h"
#include "common/api/database_engines.h"
#include "common/api/route_label.h"
#include "common/json.h"
#include "common/mem.h"

#define PORT_NOTES_MAX 10     /* of one service, which may have a range */

/* The images of mail catchers, and of admin pages that have no login of their own. */
#define TOOL_IMAGES                                                                                \
    "?(*/"                                                                                         \
    ")@(mailhog|mailpit|maildev|mailcatcher|smtp4dev|inbucket|adminer|phpmyadmin|pgweb|mongo-"     \
    "express|redis-commander|redisinsight|kafka-ui|kafdrop|dozzle)?([:@]*)"

/* Why the port is better not open to everyone; NULL: nothing speaks against it. */
static const char *danger_of(const struct adaption *a, const struct route_list *routes,
                             long long target)
{
    /* Oracle, ZooKeeper, Docker, NATS, RabbitMQ, Qdrant, Kafka; the debuggers of Go, Java, Python
     * and Node */
    static const long long unguarded[] = {1521, 2181, 2375, 4222, 5672, 15672, 6333,
                                          6334, 9092, 2345, 5005, 5678, 9229};
    const bool is_n8n =
        target == 5678 && (strstr(a->image, "n8n") != NULL || strstr(a->name, "n8n") != NULL);
    if (fnmatch(TOOL_IMAGES, a->image, FNM_EXTMATCH) == 0)
        return "it is a development tool's";
    if (a->database != NULL || database_port_is_usual((uint32_t)target))
        return "it is a database's";
    for (size_t i = 0; i < ARRAY_SIZE(unguarded); i++)
        if (target == unguarded[i] && !is_n8n)
            return "it is usually a database's, a broker's or a debugger's";
    for (size_t i = 0; i < routes->n; i++)
        if (target == routes->v[i].port)
            return "it would bypass the service's route";
    return NULL;
}

/* An address or a label says who may call the port, which is the user's consent. */
void project_adapt_ports(const struct adaption *a)
{
    const json_t *labels = spec_get(a->service, "deploy.labels");
    CLEANUP(route_list_done) struct route_list routes = {0};
    CLEANUP(json_decrefp) json_t *kept = json_array();
    int n_notes = 0;
    size_t i;
    json_t *port;
    (void)route_list_parse(json_str_exact(labels, ROUTE_LABEL), &routes, &(struct err){0});
    json_array_foreach(json_get(a->service, "ports"), i, port) {
        const long long target = spec_number(port, "target"),
                        number = spec_number(port, "published");
        CLEANUP(freep) char *allow = xasprintf("swarm.port.%lld.allow_from", number ?: target);
        CLEANUP(freep) char *listen = xasprintf("swarm.port.%lld.listen", number);
        const char *danger = danger_of(a, &routes, target), *address = spec_text(port, "host_ip");
        const bool has_label =
            json_object_get(labels, allow) != NULL || json_object_get(labels, listen) != NULL;
        if (danger == NULL || address[strspn(address, "0.:[]")] != '\0' ||
            (has_label && number != 0))
            json_array_append(kept, port);
        else if (n_notes++ < PORT_NOTES_MAX)
            project_note(
                a, port,
                "port %lld is not published, because %s. Services reach it by name, and "
                "you with `swarm port-forward`. To publish %lld:%lld, add \"%s: NETWORK\" to "
                "deploy.labels; 0.0.0.0/0 is everyone",
                target, danger, number ?: target, target, allow);
    }
    json_object_set(a->service, "ports", kept);
}
