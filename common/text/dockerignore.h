/* dockerignore.h - the patterns of .dockerignore and of COPY --exclude. Pure.
 *
 * `*` and `?` match within one element of a path, `[a-z]` and `[^a-z]` one character, `**` any
 * number of elements, and a backslash makes the next character plain. A pattern that matches a
 * directory matches all below it. A pattern that starts with `!` includes again, and the last
 * pattern that matches decides.
 *
 * Paths are relative to the root of the context and clean: "src/main.c". */
#ifndef COMMON_TEXT_DOCKERIGNORE_H
#define COMMON_TEXT_DOCKERIGNORE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define DOCKERIGNORE_BYTES_MAX (1u << 20)

struct dockerignore;

/* Reads the text of a file: a pattern on each line, comments, a byte order mark, CRLF. An error
 * names the line. */
int dockerignore_parse(struct dockerignore **ret, const char *text, size_t len, struct err *e);
/* From a vector of patterns that ends with NULL; the vector may be NULL. */
int dockerignore_new(struct dockerignore **ret, char *const *patterns, struct err *e);
void dockerignore_free(struct dockerignore *d);
void dockerignore_freep(struct dockerignore **d);

/* The cleaned patterns, with their `!`, ending with NULL. Borrowed. */
char *const *dockerignore_patterns(const struct dockerignore *d);

/* Is `path` left out? `d` may be NULL, which excludes nothing. The root is never excluded. */
bool dockerignore_excludes(const struct dockerignore *d, const char *path);

/* Could a `!` pattern include something below the excluded directory `path`? If not, a walk need
 * not enter it. */
bool dockerignore_may_include_below(const struct dockerignore *d, const char *path);

#endif
