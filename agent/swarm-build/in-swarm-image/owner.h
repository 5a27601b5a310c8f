/* owner.h - the ids that a --chown names. Runs in the sandbox. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_OWNER_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_OWNER_H

#include "common/err.h"

struct copier_options;

/* Sets the owner in `o` to `text`, "user[:group]", by the /etc/passwd and /etc/group of the tree at
 * `root_path`. Unlike for USER, a number without a group is the group's number too, and root needs
 * no entry. */
int owner_find(const char *root_path, const char *text, struct copier_options *o, struct err *e);

#endif
