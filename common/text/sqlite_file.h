/* sqlite_file.h - recognizes an SQLite database, and the files that SQLite keeps beside it. */
#ifndef COMMON_TEXT_SQLITE_FILE_H
#define COMMON_TEXT_SQLITE_FILE_H

#include <stdbool.h>

/* What the names of those files add to the database's; ends with NULL. */
extern const char *const sqlite_suffixes[];

/* Reads the file's first bytes. False for an `fd` of -1. */
bool sqlite_has_header(int fd);
/* Is it called as such databases usually are? */
bool sqlite_has_usual_name(const char *path);
/* `path` without such a suffix, for the caller to free; NULL: it has none. */
char *sqlite_database_of(const char *path);

#endif
