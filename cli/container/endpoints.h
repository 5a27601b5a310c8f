/* endpoints.h - the networks of a container: what --network and its kind say. Pure.
 *
 *     front  host  none  container:db
 *     name=front,alias=web,alias=www,ip=10.0.0.5,ip6=fd00::5,mac-address=..,driver-opt=k=v */
#ifndef CLI_ENDPOINTS_H
#define CLI_ENDPOINTS_H

#include <jansson.h>

#include "cli/flags/opt.h"
#include "common/err.h"

extern const struct flag endpoints_create_flags[], endpoints_connect_flags[];

/* HostConfig.NetworkMode and NetworkingConfig of a create. --network-alias, --ip and their kind are
 * about the first network. */
int endpoints_of_create(json_t *body, const struct opts *o, struct err *e);

/* Fills the EndpointConfig of a `network connect`. */
int endpoints_of_connect(json_t *endpoint, const struct opts *o, struct err *e);

#endif
