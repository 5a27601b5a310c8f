/* disk_space.h - free space of a file system, and the thresholds that swarmd compares it with. */
#ifndef COMMON_DISK_SPACE_H
#define COMMON_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define DISK_COLLECT_BELOW_DEFAULT "15%,20GiB"
#define DISK_FULL_BELOW_DEFAULT    "5%,1GiB"

struct disk_space {
    uint64_t bytes, free_bytes;   /* free: what a user other than root may take */
    uint64_t inodes, free_inodes; /* 0, 0: the file system has no fixed number */
};

/* The lesser of a share of the file system and a size. Zeroed: never reached. */
struct disk_threshold {
    uint64_t percent, bytes;
};

struct disk_limits {
    struct disk_threshold collect, full;
};

/* What metrics and `swarm doctor` show. */
struct disk_status {
    struct disk_space space;
    bool is_low, is_full;
    uint64_t images_collected, containers_collected;
};

int disk_space_read(const char *path, struct disk_space *ret, struct err *e);

/* "15%", "20GiB", or both with a comma. */
int disk_threshold_parse(const char *text, struct disk_threshold *ret, struct err *e);
uint64_t disk_threshold_bytes(struct disk_threshold t, const struct disk_space *s);

/* Whether free bytes or free inodes are below the threshold. `was_below` raises it by a third, so
 * that a disk near the threshold does not change its state with every file. */
bool disk_is_below(struct disk_threshold t, const struct disk_space *s, bool was_below);

#endif
