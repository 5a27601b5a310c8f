/* platforms.h - the query parameters that choose among the platforms of an image.
 *
 * A value is an OCI platform as JSON, {"os":"linux","architecture":"arm64"}. The store keeps one
 * platform of an image, so a request either names that one or fails. */
#ifndef AGENT_API_IMAGES_PLATFORMS_H
#define AGENT_API_IMAGES_PLATFORMS_H

#include "agent/swarmd/api/request/context.h"

/* False: answered, because the parameter `key` is there and no value of it is the platform of the
 * image `name`. Requests of a version below `since_minor` have no such parameter. */
bool api_image_has_platform(struct api *a, struct http_request *r, const char *name,
                            const char *key, unsigned since_minor);

/* The platform of a load as "os/architecture[/variant]", for the caller to free: the only one, or
 * "" for none. Of several, "" if the host's is among them, else the first. NULL: answered. */
char *api_platform_to_load(struct http_request *r);

#endif
