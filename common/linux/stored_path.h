/* stored_path.h - paths where a container may store data, judged by their text alone. Pure. */
#ifndef COMMON_LINUX_STORED_PATH_H
#define COMMON_LINUX_STORED_PATH_H

#include <stdbool.h>
#include <stddef.h>

/* False for a host's sockets, devices, kernel file systems and the like. */
bool stored_path_may_hold_data(const char *path);

/* Without the slashes at its end. */
size_t stored_path_length(const char *path);
/* Are they equal, or does one contain the other? "/" contains nothing here. */
bool stored_paths_overlap(const char *a, const char *b);

#endif
