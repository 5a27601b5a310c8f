/* near_miss.c - see near_miss.h. */
#include "common/text/near_miss.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define TWO_EDITS_BYTES_MIN    4 /* two edits make any shorter word out of almost any other */
#define ABBREVIATION_BYTES_MIN 3

static bool is_same(char a, char b)
{
    return tolower((unsigned char)a) == tolower((unsigned char)b);
}

/* Recurses at most `edits` deep. */
static bool is_within(const char *a, const char *b, size_t edits)
{
    while (*a != '\0' && is_same(*a, *b)) {
        a++;
        b++;
    }
    if (*a == '\0' && *b == '\0')
        return true;
    if (edits == 0)
        return false;
    if (*a == '\0' || *b == '\0')
        return is_within(a + (*a != '\0'), b + (*b != '\0'), edits - 1);
    bool is_swapped = is_same(a[0], b[1]) && is_same(a[1], b[0]);
    return is_within(a + 1, b + 1, edits - 1) || is_within(a + 1, b, edits - 1) ||
           is_within(a, b + 1, edits - 1) || (is_swapped && is_within(a + 2, b + 2, edits - 1));
}

size_t near_miss_distance(const char *word, const char *known)
{
    size_t edits = 0;
    while (edits <= NEAR_MISS_DISTANCE_MAX && !is_within(word, known, edits))
        edits++;
    return edits;
}

static void take_if_closer(struct suggestion *s, size_t distance, const char *prefix,
                           const char *known)
{
    if (s->text[0] != '\0' && distance >= s->distance)
        return;
    s->distance = distance;
    snprintf(s->text, sizeof(s->text), " (did you mean %.40s%.112s?)", prefix, known);
}

void suggestion_offer(struct suggestion *s, const char *prefix, const char *known)
{
    size_t distance = near_miss_distance(s->word, known);
    size_t known_len = strnlen(known, TWO_EDITS_BYTES_MIN);
    size_t word_len = strnlen(s->word, TWO_EDITS_BYTES_MIN);
    bool are_short = known_len < TWO_EDITS_BYTES_MIN && word_len < TWO_EDITS_BYTES_MIN;
    if (distance <= (are_short ? 1 : NEAR_MISS_DISTANCE_MAX) && distance < known_len &&
        distance < word_len)
        take_if_closer(s, distance, prefix, known);
}

void suggestion_offer_longer(struct suggestion *s, const char *prefix, const char *known)
{
    size_t n = strlen(s->word), known_len = strlen(known);
    suggestion_offer(s, prefix, known);
    if (n == 0 || known_len <= n)
        return;
    if (known[known_len - n - 1] == '_' && strcmp(known + known_len - n, s->word) == 0)
        take_if_closer(s, NEAR_MISS_DISTANCE_MAX + 1, prefix, known);
    else if (n >= ABBREVIATION_BYTES_MIN && strncmp(known, s->word, n) == 0)
        take_if_closer(s, NEAR_MISS_DISTANCE_MAX + 2, prefix, known);
}
