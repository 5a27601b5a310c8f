/* tmpfs_option.h - the options of `docker run --tmpfs`, which are those of mount(8). Pure. */
#ifndef COMMON_TMPFS_OPTION_H
#define COMMON_TMPFS_OPTION_H

#include <stdbool.h>
#include <stdint.h>

enum tmpfs_option {
    TMPFS_OPTION_INVALID,
    TMPFS_OPTION_MOUNT,       /* a flag of the mount, such as noexec */
    TMPFS_OPTION_FILE_SYSTEM, /* for fsconfig(2) as it is, such as uid=1000 */
};

/* Classifies one option. A flag of the mount is applied to `*attrs`, a set of MOUNT_ATTR_*. */
enum tmpfs_option tmpfs_option_read(const char *option, uint32_t *attrs);

#define TMPFS_OPTIONS_MAX 64 /* of one mount */

/* Does the option let device files or set-user-id programs work? No service may have it. */
bool tmpfs_option_is_unsafe(const char *option);

#endif
