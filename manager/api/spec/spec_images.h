/* spec_images.h - for a manager that pins a spec's images itself. */
#ifndef MANAGER_API_SPEC_SPEC_IMAGES_H
#define MANAGER_API_SPEC_SPEC_IMAGES_H

#include "proto/objects.pb-c.h"

/* The API returns the client's JSON, so that must name the same images as the container spec. */
void spec_write_images_to_json(ServiceSpec *spec);

#endif
