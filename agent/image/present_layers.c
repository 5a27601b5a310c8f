/* present_layers.c - see present_layers.h. */
#include "agent/image/present_layers.h"

#include "agent/image/store.h"

size_t image_count_present_layers(const struct image_store *s, const struct digest *diff_ids,
                                  size_t n)
{
    size_t most = 0;
    for (size_t i = 0; i < s->records.len; i++) {
        const struct image *image = s->records.images[i];
        size_t shared = 0;
        while (!image->hidden && shared < n && shared < image->layers_len &&
               digest_equal(&image->layers[shared].diff_id, &diff_ids[shared]))
            shared++;
        most = shared > most ? shared : most;
    }
    return most;
}
