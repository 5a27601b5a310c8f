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

/* Finds the known word that a wrong one is closest to. Start with {.word = ...}. */
struct suggestion {
    const char *word;
    size_t distance;
    char text[176]; /* " (did you mean COPY?)", or "" */
};

/* `prefix` is shown before `known`, and not compared. Of equally close words the first wins. */
void suggestion_offer(struct suggestion *s, const char *prefix, const char *known);

/* The same, but while nothing is closer, `known` also counts if the word is its beginning ("repl"
 * of "replicas") or its end after '_' ("web" of "shop_web"). */
void suggestion_offer_longer(struct suggestion *s, const char *prefix, const char *known);

#endif
