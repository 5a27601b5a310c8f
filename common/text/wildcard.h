/* wildcard.h - patterns in which '*' stands for any text. */
#ifndef COMMON_TEXT_WILDCARD_H
#define COMMON_TEXT_WILDCARD_H

#include <stdbool.h>
#include <stddef.h>

/* Whether `pattern` matches all of `text`. A '*' matches any bytes, also none and also '/'. Every
 * other byte matches only itself: unlike in fnmatch(), the brackets of an IPv6 address are no
 * character class. The work is at most proportional to the product of the two lengths. */
bool wildcard_matches(const char *pattern, size_t pattern_len, const char *text, size_t len);

#endif
