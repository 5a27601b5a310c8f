/* sys.h - the kernel calls that neither musl nor glibc 2.36 wraps in a way both can share.
 *
 * Raw and thin: they return what the kernel says, -1 with errno on failure. Neither <sched.h> nor
 * <sys/mount.h> may be included beside this file: glibc's clash with the kernel's own headers. */
#ifndef AGENT_SHIM_SYS_H
#define AGENT_SHIM_SYS_H

#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <linux/openat2.h>
#include <linux/sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/linux/open_scoped.h"

#define SYS_MNT_DETACH 2

#ifndef AT_RECURSIVE /* fcntl.h of glibc has it only with some feature macros, musl's has it not   \
                      */
#define AT_RECURSIVE 0x8000
#endif
#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC 4u
#endif

static inline long sys_clone3(struct clone_args *args)
{
    return syscall(SYS_clone3, args, sizeof(*args));
}

static inline int sys_mount(const char *source, const char *target, const char *type,
                            unsigned long flags, const void *options)
{
    return (int)syscall(SYS_mount, source, target, type, flags, options);
}

static inline int sys_umount2(const char *target, int flags)
{
    return (int)syscall(SYS_umount2, target, flags);
}

static inline int sys_pivot_root(const char *new_root, const char *put_old)
{
    return (int)syscall(SYS_pivot_root, new_root, put_old);
}

static inline int sys_fsopen(const char *type, unsigned flags)
{
    return (int)syscall(SYS_fsopen, type, flags);
}

static inline int sys_fsconfig(int fd, unsigned cmd, const char *key, const void *value, int aux)
{
    return (int)syscall(SYS_fsconfig, fd, cmd, key, value, aux);
}

static inline int sys_fsmount(int fd, unsigned flags, unsigned attrs)
{
    return (int)syscall(SYS_fsmount, fd, flags, attrs);
}

static inline int sys_open_tree(int dirfd, const char *path, unsigned flags)
{
    return (int)syscall(SYS_open_tree, dirfd, path, flags);
}

/* Attaches the detached mount `mount_fd` on what `target_fd` (or a path below it) refers to. */
static inline int sys_move_mount(int mount_fd, int target_fd, const char *target)
{
    unsigned flags = MOVE_MOUNT_F_EMPTY_PATH | (target[0] == '\0' ? MOVE_MOUNT_T_EMPTY_PATH : 0u);
    return (int)syscall(SYS_move_mount, mount_fd, "", target_fd, target, flags);
}

static inline int sys_mount_setattr(int fd, unsigned at_flags, struct mount_attr *attr)
{
    return (int)syscall(SYS_mount_setattr, fd, "", at_flags | AT_EMPTY_PATH, attr, sizeof(*attr));
}

/* Opens below `rootfd`, which neither "..", an absolute path nor a symlink leaves. */
static inline int sys_open_in_root(int rootfd, const char *path, int flags, uint64_t more_resolve)
{
    struct open_how how = {
        .flags = (uint64_t)(unsigned)(flags | O_CLOEXEC),
        .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS | more_resolve,
    };
    return open_scoped(rootfd, path, &how);
}

static inline int sys_pidfd_send_signal(int pidfd, int signo)
{
    return (int)syscall(SYS_pidfd_send_signal, pidfd, signo, NULL, 0);
}

static inline int sys_close_range(unsigned first, unsigned last, unsigned flags)
{
    return (int)syscall(SYS_close_range, first, last, flags);
}

#endif
