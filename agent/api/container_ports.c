/* container_ports.c - the ports that a container exposes and does not publish. They change nothing
 * for it, but proxies choose by them where to send requests. See internal.h. */
#include <stdlib.h>
#include <string.h>

#include "agent/api/internal.h"
#include "agent/image/image.h"
#include "common/json.h"

/* "80/tcp" each; NULL: none. */
static char *const *of_image(struct api *a, const struct container_view *v)
{
    struct err gone;
    bool is_known = a->images != NULL && v->image_id != NULL;
    const struct image *image = is_known ? image_resolve(a->images, v->image_id, &gone) : NULL;
    return image != NULL ? image->config->exposed_ports : NULL;
}

static bool is_listed(const json_t *ports, size_t n, json_int_t number, const char *type)
{
    for (size_t i = 0; i < n; i++) {
        const json_t *p = json_array_get(ports, i);
        if (json_integer_value(json_object_get(p, "PrivatePort")) == number &&
            strcmp(json_string_value(json_object_get(p, "Type")), type) == 0)
            return true;
    }
    return false;
}

void api_exposed_list(struct api *a, json_t *summary, const struct container_view *v)
{
    json_t *ports = json_object_get(summary, "Ports");
    size_t n_published = json_array_size(ports);
    char *const *port = v->state == CONTAINER_RUNNING ? of_image(a, v) : NULL;
    for (; port != NULL && *port != NULL; port++) {
        char *end;
        json_int_t number = strtol(*port, &end, 10);
        const char *type = *end == '/' ? end + 1 : "tcp";
        if (!is_listed(ports, n_published, number, type))
            json_array_append_new(ports,
                                  json_pack("{s:I s:s}", "PrivatePort", number, "Type", type));
    }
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
    json_object_foreach(json_object_get(config, "ExposedPorts"), key, unused)
        json_fill(bound, key, json_null());
}
