/* wanted.h - what a model wants of a swarm: the bodies of the requests, member for member as docker
 * makes them. It depends on the files alone; whatever a swarm must be asked for (ids of secrets and
 * configs, digests, what exists already) is left to whoever deploys it. */
#ifndef CLI_COMPOSE_WANTED_H
#define CLI_COMPOSE_WANTED_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

#define STACK_LABEL       "com.docker.stack.namespace"
#define STACK_IMAGE_LABEL "com.docker.stack.image" /* the image as the file spells it */

#define WANTED_DATA_BYTES_MAX ((size_t)2 << 20) /* more than a manager takes: it says its limit */

struct buf;
struct compose;

/* Each is an object, in the order of the files. */
struct wanted {
    json_t *networks, *secrets, *configs; /* name in the swarm -> the body that makes it */
    /* Name in the swarm -> true: those that services use and that must be there already. */
    json_t *external_networks, *external_secrets, *external_configs;
    json_t *services; /* name in the model, which has its depends_on -> ServiceSpec */
    /* "secrets", "configs" -> name in the swarm -> {"Path", "File", "Digest", "Size"}. "Path" was
     * read; in an edit it is the upload that stands for "File". */
    json_t *sources;
    json_t *
        network_keys; /* of the networks that services use: key in the model -> name in the swarm */
};

/* Reads the files of secrets and configs. In an edit (source.h), one that was not uploaded has no
 * "Data" in its body, and only paths in `sources`. ERR_INVALID, with the place, for what does
 * not fit together: a service without image, a volume that is not declared. wanted_done() in any
 * case. */
int wanted_init(struct wanted *w, const struct compose *c, const char *stack, struct err *e);
void wanted_done(struct wanted *w);

/* A new array of {"Spec", "Needs": {name in the swarm: {"Condition", "Required", "Restart"}}}, each
 * service behind those that it depends on. ERR_INVALID, with the place, for a condition that
 * cannot be met: in a circle, of a service that is not there, or to complete and is no job. Without
 * a condition the first two are left out, and added to the notes of `c`. */
int wanted_in_order(const struct wanted *w, const struct compose *c, json_t **ret, struct err *e);

/* What the service `key` of the model is called in the swarm: STACK_KEY. Compose allows more names
 * than a swarm, so in a project a dot becomes a dash, and a name that is too long, or that ends
 * with a dash or an underscore, ends with a hash. A new string. */
json_t *wanted_service_name(const struct compose *c, const char *stack, const char *key);
/* The key in `services`, a part of the model, that has this name in the swarm; NULL: none has. */
const char *wanted_service_key(const struct compose *c, const json_t *services, const char *stack,
                               const char *name);

/* A new {"Data", "Digest", "Size"}: both in base64, the digest by SHA-256. */
json_t *wanted_data(const struct buf *data);

/* host, bridge and none: every node has its own, and nobody has a name on them. */
bool wanted_is_node_network(const char *name);

#endif
