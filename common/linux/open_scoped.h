/* open_scoped.h - openat2(2) with RESOLVE_IN_ROOT or RESOLVE_BENEATH, for a path that may lead
 * through "..". It is inline for the shim, which links none of our libraries.
 *
 * The kernel answers a ".." with EAGAIN if anything on the host is renamed or mounted during the
 * lookup. On a busy host that can happen a thousand times in a row. */
#ifndef COMMON_LINUX_OPEN_SCOPED_H
#define COMMON_LINUX_OPEN_SCOPED_H

#include <errno.h>
#include <linux/openat2.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define OPEN_SCOPED_RETRY_MS 250 /* of CPU time, so that a caller that is preempted loses none */

/* Returns a descriptor, or -1 with errno. */
static inline int open_scoped(int dirfd, const char *path, const struct open_how *how)
{
    for (int64_t deadline_ms = 0;;) {
        struct timespec used;
        int fd = (int)syscall(SYS_openat2, dirfd, path, how, sizeof(*how));
        if (fd >= 0 || (errno != EAGAIN && errno != EINTR) ||
            clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used) < 0)
            return fd;
        int64_t used_ms = (int64_t)used.tv_sec * 1000 + used.tv_nsec / 1000000;
        if (deadline_ms == 0)
            deadline_ms = used_ms + OPEN_SCOPED_RETRY_MS;
        if (used_ms > deadline_ms)
            return -1;
    }
}

#endif
