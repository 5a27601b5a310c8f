/* tmpfs_option.c - see tmpfs_option.h. */
#include "common/linux/tmpfs_option.h"

#include <linux/mount.h>
#include <stdbool.h>
#include <string.h>

#include "common/mem.h"

#define DECIMAL "0123456789"
#define UNITS   "kKmMgGtT"

// clang-format off
static const struct {
    const char *name;
    uint32_t clear, set;
} mount_flags[] = {
    {"rw",            MOUNT_ATTR_RDONLY,     0}, {"ro",          0, MOUNT_ATTR_RDONLY},
    {"suid",          MOUNT_ATTR_NOSUID,     0}, {"nosuid",      0, MOUNT_ATTR_NOSUID},
    {"dev",           MOUNT_ATTR_NODEV,      0}, {"nodev",       0, MOUNT_ATTR_NODEV},
    {"exec",          MOUNT_ATTR_NOEXEC,     0}, {"noexec",      0, MOUNT_ATTR_NOEXEC},
    {"diratime",      MOUNT_ATTR_NODIRATIME, 0}, {"nodiratime",  0, MOUNT_ATTR_NODIRATIME},
    {"atime",         MOUNT_ATTR_NOATIME,    0}, {"noatime",     MOUNT_ATTR__ATIME, MOUNT_ATTR_NOATIME},
    {"nostrictatime", MOUNT_ATTR_STRICTATIME, 0}, {"strictatime", MOUNT_ATTR__ATIME, MOUNT_ATTR_STRICTATIME},
    {"relatime",      MOUNT_ATTR__ATIME,     0},
    /* These change nothing: the kernel ignores them, or the tmpfs has no peer to propagate to. */
    {"", 0, 0}, {"defaults", 0, 0}, {"norelatime", 0, 0}, {"mand", 0, 0}, {"nomand", 0, 0},
    {"private", 0, 0}, {"rprivate", 0, 0}, {"shared", 0, 0}, {"rshared", 0, 0},
    {"slave", 0, 0}, {"rslave", 0, 0},
};

static const struct {
    const char *prefix;
    const char *digits, *suffixes; /* of the value; no digits: there is no value */
} file_system_options[] = {
    {"size=",      DECIMAL,    UNITS "%"},
    {"nr_blocks=", DECIMAL,    UNITS},
    {"nr_inodes=", DECIMAL,    UNITS},
    {"uid=",       DECIMAL,    ""},
    {"gid=",       DECIMAL,    ""},
    {"mode=",      "01234567", ""},
    {"mpol=",      "abcdefghijklmnopqrstuvwxyz=:-" DECIMAL, ""},
    {"sync", NULL, NULL}, {"async", NULL, NULL}, {"dirsync", NULL, NULL},
};
// clang-format on

static bool is_value(const char *value, const char *digits, const char *suffixes)
{
    if (digits == NULL)
        return *value == '\0';
    const char *end = value + strspn(value, digits);
    return end > value && (*end == '\0' || (strchr(suffixes, *end) != NULL && end[1] == '\0'));
}

enum tmpfs_option tmpfs_option_read(const char *option, uint32_t *attrs)
{
    for (size_t i = 0; i < ARRAY_SIZE(mount_flags); i++) {
        if (strcmp(option, mount_flags[i].name) == 0) {
            *attrs = (*attrs & ~mount_flags[i].clear) | mount_flags[i].set;
            return TMPFS_OPTION_MOUNT;
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(file_system_options); i++) {
        size_t n = strlen(file_system_options[i].prefix);
        if (strncmp(option, file_system_options[i].prefix, n) == 0 &&
            is_value(option + n, file_system_options[i].digits, file_system_options[i].suffixes))
            return TMPFS_OPTION_FILE_SYSTEM;
    }
    return TMPFS_OPTION_INVALID;
}

bool tmpfs_option_is_unsafe(const char *option)
{
    return strcmp(option, "dev") == 0 || strcmp(option, "suid") == 0;
}
