/* limits.h - how much a stranger may make us do: carried in a job, with these defaults. */
#ifndef AGENT_SWARM_IMAGE_LIMITS_H
#define AGENT_SWARM_IMAGE_LIMITS_H

#include <stdint.h>

struct limits {
    uint64_t layer_bytes;   /* of one layer, unpacked; also of any file in it, holes included */
    uint64_t layer_entries; /* files in one layer */
    /* Unpacking stops when less of the disk is free than the lesser of these two. job_read() puts
     * the result into `reserve_bytes`, but at most half of what is free then. */
    uint64_t reserve_percent, reserve_bytes;
    uint64_t stall_ms;   /* a registry that sends nothing for so long is given up */
    uint64_t backoff_ms; /* before the first repetition; doubles up to 16 times that */
    uint64_t attempts;   /* in a row without a new byte */
    /* In an outage (registry/retry.h) the attempts go on until one of these is reached. */
    uint64_t outage_attempts, outage_ms;
    uint64_t download_attempts;  /* unless 0: those of a blob, instead of the three above */
    uint64_t parallel_downloads; /* layers of one pull; 0: as many as possible */
};

#define LIMITS_DEFAULT                                                                             \
    ((struct limits){                                                                              \
        .layer_bytes = UINT64_C(64) << 30,                                                         \
        .layer_entries = 1000000,                                                                  \
        .reserve_percent = 5,                                                                      \
        .reserve_bytes = UINT64_C(1) << 30,                                                        \
        .stall_ms = 30000,                                                                         \
        .backoff_ms = 500,                                                                         \
        .attempts = 5,                                                                             \
        .outage_attempts = 12,                                                                     \
        .parallel_downloads = 3,                                                                   \
        .outage_ms = 60000,                                                                        \
    })

#endif
