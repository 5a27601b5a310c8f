/* image_pins.h - keeps a service that Docker has not pinned on the image that its tasks run.
 *
 * A migration replaces every task. Its tag may by now name another image, on the host or in the
 * registry, or none. A database would then open its files with a version that nobody has chosen. */
#ifndef CLI_MIGRATE_IMPORT_IMAGE_PINS_H
#define CLI_MIGRATE_IMPORT_IMAGE_PINS_H

#include <jansson.h>

#include "common/err.h"

/* Members of a service in the swarm's inventory: the image for our spec, and that for Docker's on
 * the way back. Without them, the spec's own counts. */
#define IMAGE_PIN_KEY        "PinnedImage"
#define IMAGE_PIN_DOCKER_KEY "PinnedImageInDocker"

struct client;

/* Appends a row for each task of the inventory `host` whose image is named without a digest:
 *
 *     {"ServiceID", "Host", "DockerID": of the image, "ID": of its copy here, else Docker's,
 *      "IsTagged": the name still means it on this host, "Digests": in the name's repository} */
int image_pins_observe(struct client *ours, const json_t *host, json_t *rows, struct err *e);

/* Sets those members of `service` from the rows of all hosts, and adds its finding. Pure. */
void image_pins_choose(json_t *service, const json_t *rows, json_t *findings);

#endif
