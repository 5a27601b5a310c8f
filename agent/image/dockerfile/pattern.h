/* pattern.h - the patterns of ${NAME#pattern} and its kin in a Dockerfile. Pure.
 *
 * `*` is any text, `?` one character, and a backslash makes the next character plain. Unlike in a
 * shell, brackets are plain. The time is that of the value's length times the pattern's. */
#ifndef AGENT_IMAGE_DOCKERFILE_PATTERN_H
#define AGENT_IMAGE_DOCKERFILE_PATTERN_H

#include <stddef.h>

#include "common/buf.h"

enum pattern_edit {
    PATTERN_CUT_SHORTEST_PREFIX, /* # */
    PATTERN_CUT_LONGEST_PREFIX,  /* ## */
    PATTERN_CUT_SHORTEST_SUFFIX, /* % */
    PATTERN_CUT_LONGEST_SUFFIX,  /* %% */
    PATTERN_REPLACE_FIRST,       /* / */
    PATTERN_REPLACE_ALL,         /* // */
};

/* Adds the edited `value` to `out`. Stops replacing once `out` is longer than `bytes_max`. */
void pattern_apply(struct buf *out, const char *value, enum pattern_edit edit, const char *pattern,
                   const char *replacement, size_t bytes_max);

#endif
