/* stored_path.c - see stored_path.h. */
#include "common/linux/stored_path.h"

#include <fnmatch.h>
#include <string.h>

#include "common/mem.h"

bool stored_path_may_hold_data(const char *path)
{
    static const char *const without_data[] = {"/dev",           "/proc",         "/sys",
                                               "/run",           "/var/run",      "/lib/modules",
                                               "/etc/localtime", "/etc/timezone", "*.sock"};
    if (fnmatch("/run/media", path, FNM_LEADING_DIR) == 0) /* udisks mounts disks there */
        return true;
    for (size_t i = 0; i < ARRAY_SIZE(without_data); i++)
        if (fnmatch(without_data[i], path, FNM_LEADING_DIR) == 0)
            return false;
    return true;
}

size_t stored_path_length(const char *path)
{
    size_t n = strlen(path);
    while (n > 1 && path[n - 1] == '/')
        n--;
    return n;
}

bool stored_paths_overlap(const char *a, const char *b)
{
    const size_t len_a = stored_path_length(a), len_b = stored_path_length(b);
    const size_t n = len_a < len_b ? len_a : len_b;
    return strncmp(a, b, n) == 0 && (len_a == len_b || (len_a > n ? a : b)[n] == '/');
}
