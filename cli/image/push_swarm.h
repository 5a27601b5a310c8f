/* push_swarm.h - `image push --swarm`: an image of this machine's daemon, or of an archive, is
 * loaded into the node that the CLI talks to. The layers that the node has are not sent. */
#ifndef CLI_IMAGE_PUSH_SWARM_H
#define CLI_IMAGE_PUSH_SWARM_H

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

int push_to_swarm(struct app *a, const struct opts *o, struct err *e);

#endif
