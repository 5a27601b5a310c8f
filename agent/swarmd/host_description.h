/* host_description.h - what this host says of itself, in /info and to the managers: its name,
 * engine ID, resources, labels and features. */
#ifndef AGENT_HOST_DESCRIPTION_H
#define AGENT_HOST_DESCRIPTION_H

#include "common/err.h"

struct agent;

/* Fills in the agent's `host` and `description`. The first call on a host creates its engine ID. */
int host_description_init(struct agent *g, struct err *e);

/* From now on the host's name, processors and memory are checked for changes, until the agent's
 * `description_check` is stopped. */
void host_description_watch(struct agent *g);

/* Puts the labels of the options into the description, in place of earlier ones. */
void host_description_set_labels(struct agent *g);

#endif
