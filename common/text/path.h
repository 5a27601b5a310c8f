/* path.h - paths as text: nothing here looks at a file system. */
#ifndef COMMON_PATH_H
#define COMMON_PATH_H

/* An absolute path without ".", "..", and repeated or trailing slashes; ".." stops at the root. A
 * relative `path` begins at the root. The caller's to free. */
char *path_clean(const char *path);

/* The same, but a relative `path` begins at `directory`. */
char *path_resolve(const char *directory, const char *path);

#endif
