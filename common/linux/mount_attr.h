/* mount_attr.h - sets the flags and the propagation of a detached mount, on any kernel.
 *
 * Linux has mount_setattr(2) since 5.12. Before that only mount(2) changes a mount, and only one
 * that is attached. There a child process attaches the mount in a mount namespace of its own,
 * remounts it, and replaces the caller's descriptor with one of a detached copy. Blocks. */
#ifndef COMMON_MOUNT_ATTR_H
#define COMMON_MOUNT_ATTR_H

#include <stdint.h>

struct mount_change {
    uint64_t set;         /* MOUNT_ATTR_RDONLY, _NOSUID, _NODEV, _NOEXEC; other flags stay */
    uint64_t propagation; /* MS_PRIVATE, MS_SLAVE, MS_SHARED, or 0 to keep it */
    unsigned at_flags;    /* AT_RECURSIVE or 0 */
    int proc_fd;          /* the host's /proc, for a caller that no longer has it there; else 0 */
};

/* Returns 0, or -1 with errno. After a failure the mount is only good for closing. */
int mount_attr_set(int mount_fd, const struct mount_change *change);

/* The method for old kernels, which works on new ones too. */
int mount_attr_set_by_remount(int mount_fd, const struct mount_change *change);

#endif
