/* ballast.h - a small file in the data root that is deleted when the disk is full to the last byte.
 * Starting swarmd and removing an image each write a little before anything is freed. */
#ifndef COMMON_DISK_BALLAST_H
#define COMMON_DISK_BALLAST_H

#include "common/disk/disk_space.h"

/* Makes the file if it is missing, and `space` has plenty of room. */
void ballast_keep(const char *dir, const struct disk_space *space);
void ballast_drop_if_full(const char *dir);

#endif
