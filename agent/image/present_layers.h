/* present_layers.h - which layers an archive may leave out, because the store has them. */
#ifndef AGENT_IMAGE_PRESENT_LAYERS_H
#define AGENT_IMAGE_PRESENT_LAYERS_H

#include <stddef.h>

#include "agent/image/digest.h"

struct image_store;

/* How many of the layers, from the lowest, one of the store's images has in the same order. */
size_t image_count_present_layers(const struct image_store *s, const struct digest *diff_ids,
                                  size_t n);

#endif
