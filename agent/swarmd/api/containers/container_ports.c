/* container_ports.c - the ports that a container exposes and does not publish. They change nothing
 * for it, but proxies choose by them where to send requests. See containers.h. */
#include <stdlib.h>
#include <string.h>

#include "agent/image/image.h"
#include "agent/swarmd/api/containers/containers.h"
#include "common/json.h"
#include "common/mem.h"

#define LISTED_MAX   256  /* in `docker ps`: each is compared with all before it */
#define EXPANDED_MAX 4096 /* ports that the ranges of one container are expanded to */

/* "80/tcp" each; NULL: none. */
static char *const *of_image(struct api *a, const struct container_view *v)
{
    struct err gone;
    bool is_known = a->images != NULL && v->image_id != NULL;
    const struct image *image = is_known ? image_resolve(a->images, v->image_id, &gone) : NULL;
    return image != NULL ? image->config->exposed_ports : NULL;
}

static void list_once(json_t *ports, const char *port)
{
    char *end;
    json_int_t number = strtol(port, &end, 10);
    const char *type = *end == '/' ? end + 1 : "tcp";
    json_t *p;
    size_t i;
    json_array_foreach(ports, i, p)
        if (json_integer_value(json_object_get(p, "PrivatePort")) == number &&
            strcmp(json_string_value(json_object_get(p, "Type")), type) == 0)
            return;
    json_array_append_new(ports, json_pack("{s:I s:s}", "PrivatePort", number, "Type", type));
}

/* The ports that the keys of ExposedPorts stand for, as keys of the form "80/tcp". Compose 2 sends
 * them as they are written: "80", "7000-7010/udp". */
static json_t *normalised(json_t *exposed)
{
    json_t *ports = json_object(), *unused;
    const char *key;
    int budget = EXPANDED_MAX;
    json_object_foreach(exposed, key, unused) {
        char *end;
        unsigned long port = strtoul(key, &end, 10);
        unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : port;
        do {
            CLEANUP(freep) char *name = xasprintf("%lu/%s", port, *end == '/' ? end + 1 : "tcp");
            json_object_set_new(ports, name, json_null());
        } while (port++ < last && budget-- > 0);
    }
    return ports;
}

/* What `--expose` has said, among the rest; NULL: nothing. Most need no parsing to tell. */
static json_t *asked_of(const struct container_view *v)
{
    const char *text = v->standalone != NULL ? v->standalone->json : "";
    return strstr(text, "\"ExposedPorts\"") != NULL ? json_parse(text, strlen(text), NULL) : NULL;
}

void api_exposed_list(struct api *a, json_t *summary, const struct container_view *v)
{
    if (v->state != CONTAINER_RUNNING)
        return;
    json_t *ports = json_object_get(summary, "Ports"), *unused;
    CLEANUP(json_decrefp) json_t *asked = asked_of(v);
    const char *key;
    for (char *const *port = of_image(a, v); port != NULL && *port != NULL; port++)
        if (json_array_size(ports) < LISTED_MAX)
            list_once(ports, *port);
    CLEANUP(json_decrefp)
    json_t *exposed = normalised(json_object_get(json_object_get(asked, "Config"), "ExposedPorts"));
    json_object_foreach(exposed, key, unused)
        if (json_array_size(ports) < LISTED_MAX)
            list_once(ports, key);
}

void api_exposed_inspect(struct api *a, json_t *container, const struct container_view *v)
{
    json_t *config = json_object_get(container, "Config"), *unused;
    json_t *bound = json_object_get(json_object_get(container, "NetworkSettings"), "Ports");
    const char *key;
    for (char *const *port = of_image(a, v); port != NULL && *port != NULL; port++)
        json_fill(json_inside(config, "ExposedPorts"), *port, json_object());
    if (v->state != CONTAINER_RUNNING)
        return;
    CLEANUP(json_decrefp) json_t *exposed = normalised(json_object_get(config, "ExposedPorts"));
    json_object_foreach(exposed, key, unused)
        json_fill(bound, key, json_null());
}
