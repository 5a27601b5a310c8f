/* ballast.c - see ballast.h. */
#include "common/disk/ballast.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/mem.h"

#define BALLAST_BYTES  (2L << 20)
#define DISK_BYTES_MIN (64L << 20) /* a smaller disk cannot spare it */

void ballast_keep(const char *dir, const struct disk_space *space)
{
    CLEANUP(freep) char *path = xasprintf("%s/ballast", dir);
    const struct disk_threshold plenty = {.percent = 100, .bytes = 4 * BALLAST_BYTES};
    if (space->bytes < DISK_BYTES_MIN || disk_is_below(plenty, space, false) ||
        access(path, F_OK) == 0)
        return;
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)posix_fallocate(fd, 0, BALLAST_BYTES); /* swarmd works without it */
}

void ballast_drop_if_full(const char *dir)
{
    const struct disk_threshold full = {.percent = 100, .bytes = BALLAST_BYTES};
    struct disk_space space;
    if (disk_space_read(dir, &space, NULL) < 0 || !disk_is_below(full, &space, false))
        return;
    CLEANUP(freep) char *path = xasprintf("%s/ballast", dir);
    (void)!truncate(path, 0); /* XFS frees the blocks of an unlinked file only later */
    (void)unlink(path);
}
