/* forced_update.c - see forced_update.h. */
#include "manager/api/images/forced_update.h"

#include <string.h>

#include "common/mem.h"
#include "manager/api/spec/spec_images.h"
#include "manager/store/images/image_index.h"
#include "proto/message.h"

void forced_update_follow_tag(const struct request *q, const ServiceSpec *before, ServiceSpec *spec)
{
    const struct api *a = q->api;
    ContainerSpec *container = spec->task->container;
    if (spec->task->force_update <= before->task->force_update || container == NULL ||
        before->task->container == NULL ||
        strcmp(container->image, before->task->container->image) != 0 ||
        request_param(q, "turn") != NULL || a->ops->image_index == NULL)
        return;
    const struct image_index *ix = a->ops->image_index(a->arg);
    struct image_match tagged;
    if (ix == NULL || !image_index_find_rebuilt(ix, container->image, &tagged))
        return;
    CLEANUP(freep) char *tag = xstrndup(container->image, strcspn(container->image, "@"));
    CLEANUP(freep) char *image = xasprintf("%s@%s", tag, tagged.digest);
    field_set(&container->image, image);
    spec_write_images_to_json(spec);
}
