/* near_miss.h - is a word probably a misspelling of another? */
#ifndef COMMON_NEAR_MISS_H
#define COMMON_NEAR_MISS_H

#include <stddef.h>

/* The largest distance at which one word counts as a misspelling of another. */
#define NEAR_MISS_DISTANCE_MAX 2u

/* The number of bytes to insert, delete or replace, or of adjacent pairs to swap, to turn `word`
 * into `known`. ASCII case is ignored. Any distance above NEAR_MISS_DISTANCE_MAX is returned as
 * NEAR_MISS_DISTANCE_MAX + 1. The cost depends on the length of `known` alone. */
size_t near_miss_distance(const char *word, const char *known);

#endif
