/* near_miss.c - see near_miss.h. */
#include "common/text/near_miss.h"

#include <ctype.h>
#include <stdbool.h>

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
