/* liveness_key.h - this node's NodeDescription.liveness_key. */
#ifndef AGENT_NETWORK_OVERLAY_LIVENESS_KEY_H
#define AGENT_NETWORK_OVERLAY_LIVENESS_KEY_H

#include <stdint.h>

struct loop;

/* Reads the key from `dir`, or makes one. 0: this kernel cannot return echoes, so other nodes must
 * not wait for any. Blocks: for the start of swarmd. */
uint64_t liveness_key_load(struct loop *loop, const char *dir);

#endif
