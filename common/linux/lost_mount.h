/* lost_mount.h - keeps containers out of the bare directory that a dead plugin's FUSE mount leaves.
 *
 * A plugin may hand that directory out again without mounting, and data would then stay on this
 * host unnoticed. The mark is an extended attribute, so it outlasts swarmd and a reboot, and a new
 * mount hides it. */
#ifndef COMMON_LINUX_LOST_MOUNT_H
#define COMMON_LINUX_LOST_MOUNT_H

#include "common/err.h"

/* The name of the directory below which a managed plugin mounts its volumes. */
#define PROPAGATED_MOUNT_DIR "propagated-mount"

/* `path` was a mount point until now. */
void lost_mount_mark(const char *path);

/* An error if `path` is in a marked directory below PROPAGATED_MOUNT_DIR. Enters no mount there, so
 * a plugin that hangs cannot block it. */
int lost_mount_check(const char *path, struct err *e);

#endif
