/* run_files.c - see run_files.h. */
#include "common/text/run_files.h"

#include <fnmatch.h>
#include <string.h>

static bool has_name(const char *path, const char *pattern)
{
    const char *slash = strrchr(path, '/');
    return fnmatch(pattern, slash != NULL ? slash + 1 : path, FNM_CASEFOLD) == 0;
}

bool path_names_pid(const char *path)
{
    return has_name(path, "*.pid") || has_name(path, "pid") || has_name(path, "*pidfile");
}

/* Installers leave a file such as install.lock, which says that they must not run again. */
bool path_names_lock(const char *path)
{
    return (has_name(path, "lock") || has_name(path, "*[._-]lock") || has_name(path, "*.lck") ||
            has_name(path, "*lockfile") || has_name(path, "SingletonLock")) &&
           !has_name(path, "*install*") && !has_name(path, "*init*") && !has_name(path, "*setup*");
}
