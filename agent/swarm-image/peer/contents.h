/* contents.h - reads a holder's WIRE_CONTENTS (wire.h). Nothing in it is believed: the config's
 * digest and diff ids decide whether the layers are the right ones. */
#ifndef AGENT_SWARM_IMAGE_CONTENTS_H
#define AGENT_SWARM_IMAGE_CONTENTS_H

#include "agent/image/manifest.h"

/* Fills the config's digest and the layers of `ret`; release it with manifest_done(). */
int contents_parse(struct manifest *ret, const void *p, size_t n, struct err *e);

#endif
