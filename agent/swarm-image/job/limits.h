/* limits.h - how much a stranger may make us do: carried in a job, with these defaults. */
#ifndef AGENT_SWARM_IMAGE_LIMITS_H
#define AGENT_SWARM_IMAGE_LIMITS_H

#include <stdint.h>

struct limits {
    uint64_t layer_bytes;   /* of one layer, unpacked; also of any file in it, holes included */
    uint64_t layer_entries; /* files in one layer */
    /* A layer may grow to `ratio` times its compressed size, and to `ratio_floor` in any case. */
    uint64_t ratio;
    uint64_t ratio_floor;
    uint64_t stall_ms;   /* a registry that sends nothing for so long is given up */
    uint64_t backoff_ms; /* before the first repetition; doubles up to 16 times that */
    uint64_t attempts;   /* in a row without a new byte */
};

#define LIMITS_DEFAULT                                                                             \
    ((struct limits){                                                                              \
        .layer_bytes = UINT64_C(64) << 30,                                                         \
        .layer_entries = 1000000,                                                                  \
        .ratio = 200,                                                                              \
        .ratio_floor = UINT64_C(64) << 20,                                                         \
        .stall_ms = 30000,                                                                         \
        .backoff_ms = 500,                                                                         \
        .attempts = 5,                                                                             \
    })

#endif
