/* wildcard.c - see wildcard.h. */
#include "common/text/wildcard.h"

bool wildcard_matches(const char *pattern, size_t pattern_len, const char *text, size_t len)
{
    size_t p = 0, t = 0, after_star = 0, resume = 0;
    while (t < len) {
        if (p < pattern_len && pattern[p] == '*') {
            after_star = ++p;
            resume = t;
        } else if (p < pattern_len && pattern[p] == text[t]) {
            p++;
            t++;
        } else if (after_star > 0) {
            p = after_star;
            t = ++resume;
        } else {
            return false;
        }
    }
    while (p < pattern_len && pattern[p] == '*')
        p++;
    return p == pattern_len;
}
