/* images.h - finds Docker's images here. import_host.h has their copy. */
#ifndef CLI_MIGRATE_IMPORT_IMAGES_H
#define CLI_MIGRATE_IMPORT_IMAGES_H

#include <jansson.h>

#include "common/err.h"

struct client;

/* {Docker's image id: ours} for those of the host's images that are here. The ids differ with
 * containerd's store, where an image's id is the digest of its manifest. */
int images_map(struct client *ours, const json_t *host, json_t **ret, struct err *e);

#endif
