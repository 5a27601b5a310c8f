/* swarm_ca.h - `swarm ca --rotate`, around the update of the swarm that swarm.c sends. */
#ifndef CLI_SWARM_CA_H
#define CLI_SWARM_CA_H

#include <jansson.h>

#include "common/err.h"

struct app;
struct opts;

/* Puts into the swarm's spec what asks for a new root: the one of --ca-cert and --ca-key, or any.
 */
int swarm_ca_ask(json_t *spec, const struct opts *o, struct err *e);

/* After the update: says what it costs and, unless --detach, follows the rotation to its end and
 * prints the root. All but the root goes to stderr, and nowhere with --quiet. */
int swarm_ca_follow(struct app *a, const struct opts *o, struct err *e);

/* On stdout, or in the summary. */
void swarm_ca_print_root(struct app *a, const char *pem);

#endif
