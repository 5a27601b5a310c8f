/* spec_images.c - see spec_images.h. */
#include "manager/api/spec/spec_images.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

void spec_write_images_to_json(ServiceSpec *spec)
{
    const ContainerSpec *c = spec->task->container;
    CLEANUP(json_decrefp) json_t *j = json_parse(spec->json, strlen(spec->json), NULL);
    json_t *container = json_get(json_get(j, "TaskTemplate"), "ContainerSpec");
    if (container == NULL)
        return;
    json_object_set_new(container, "Image", json_string(c->image));
    for (size_t i = 0; i < c->n_mounts; i++)
        if (c->mounts[i]->type == MOUNT__TYPE__IMAGE)
            json_object_set_new(json_array_get(json_get(container, "Mounts"), i), "Source",
                                json_string(c->mounts[i]->source));
    CLEANUP(freep) char *text = json_dumps(j, JSON_COMPACT);
    field_set(&spec->json, text);
}
