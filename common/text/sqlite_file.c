/* sqlite_file.c - see sqlite_file.h. */
#include "common/text/sqlite_file.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "common/json.h"
#include "common/mem.h"

#define HEADER "SQLite format 3"

const char *const sqlite_suffixes[] = {"-wal", "-shm", "-journal", NULL};

bool sqlite_has_header(int fd)
{
    char start[sizeof(HEADER)];
    return pread(fd, start, sizeof(start), 0) == sizeof(start) &&
           memcmp(start, HEADER, sizeof(start)) == 0;
}

bool sqlite_has_usual_name(const char *path)
{
    return fnmatch("*.@(db|db3|sqlite|sqlite3)", path, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

char *sqlite_database_of(const char *path)
{
    const char *dash = strrchr(path, '-');
    return dash != NULL && dash > path && strv_has(sqlite_suffixes, dash)
               ? xstrndup(path, (size_t)(dash - path))
               : NULL;
}
