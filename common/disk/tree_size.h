/* tree_size.h - the disk space that a directory takes. */
#ifndef COMMON_DISK_TREE_SIZE_H
#define COMMON_DISK_TREE_SIZE_H

#include <stdint.h>

/* The blocks of all files below `path`, on its file system alone; hard links count as often as they
 * are there. What vanishes meanwhile is left out. Blocks: in a worker. */
int64_t tree_size_bytes(const char *path);

#endif
