/* log_match.c - see log_match.h. */
#include "common/text/log_match.h"

#include <string.h>

static int lower(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

bool log_has_text(const char *line, size_t len, const char *text)
{
    size_t n = text != NULL ? strlen(text) : 0;
    for (size_t at = 0; at + n <= len; at++) {
        size_t same = 0;
        while (same < n && lower(line[at + same]) == lower(text[same]))
            same++;
        if (same == n)
            return true;
    }
    return false;
}
