/* known_overlays.c - see known_overlays.h. */
#include "agent/swarmd/api/networks/known_overlays.h"

#include <string.h>

#include "agent/swarmd/api/json/network_json.h"
#include "agent/swarmd/api/json/overlay_network_json.h"
#include "common/json.h"
#include "common/mem.h"

struct gathering {
    struct api *api;
    json_t *networks;
};

static void each_member(void *arg, const struct container_view *v)
{
    network_json_add_member(arg, v);
}

/* A node keeps a table for a moment after its last container has left. Beside a manager, which may
 * just have removed that network, only networks with containers count. */
static void each_overlay(void *arg, struct id id, const char *name, const Network *n)
{
    const struct gathering *g = arg;
    const struct api *a = g->api;
    CLEANUP(json_decrefp) json_t *network = overlay_network_json(id, name, n);
    if (network == NULL) /* a text in it is not UTF-8 */
        return;
    a->ops->each_container(a->ops_arg, each_member, network);
    if (a->ops->manager_socket(a->ops_arg) == NULL ||
        json_object_size(json_object_get(network, "Containers")) > 0)
        json_array_append(g->networks, network);
}

static json_t *gather(struct api *a)
{
    struct gathering g = {a, json_array()};
    if (a->ops->each_overlay != NULL && !a->closing)
        a->ops->each_overlay(a->ops_arg, each_overlay, &g);
    return g.networks;
}

void known_overlays_list(struct api *a, const struct filters *filters, json_t *list)
{
    CLEANUP(json_decrefp) json_t *all = gather(a);
    size_t i = 0;
    json_t *network = NULL;
    json_array_foreach(all, i, network) {
        json_object_clear(json_object_get(network, "Containers"));
        if (network_json_matches(network, filters))
            json_array_append(list, network);
    }
}

json_t *known_overlays_find(struct api *a, const char *ref)
{
    CLEANUP(json_decrefp) json_t *all = gather(a);
    size_t i = 0, matches = 0;
    json_t *network = NULL, *found = NULL;
    json_array_foreach(all, i, network) {
        if (strcmp(json_string_value(json_object_get(network, "Name")), ref) == 0)
            return json_incref(network);
        if (strncmp(json_string_value(json_object_get(network, "Id")), ref, strlen(ref)) == 0) {
            found = network;
            matches++;
        }
    }
    return matches == 1 && ref[0] != '\0' ? json_incref(found) : NULL;
}
