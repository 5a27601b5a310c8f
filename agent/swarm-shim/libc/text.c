/* text.c - see text.h. */
#include "agent/swarm-shim/libc/text.h"

#include <string.h>

void text_init(struct text *t, char *buf, size_t size)
{
    t->start = t->at = buf;
    t->end = buf + size - 1;
    *t->at = '\0';
}

void text_bytes(struct text *t, const void *p, size_t n)
{
    size_t room = (size_t)(t->end - t->at);
    if (n > room)
        n = room;
    memcpy(t->at, p, n);
    t->at += n;
    *t->at = '\0';
}

void text_str(struct text *t, const char *s)
{
    text_bytes(t, s, strlen(s));
}

void text_padded(struct text *t, uint64_t v, int digits)
{
    char buf[24];
    char *at = buf + sizeof(buf);
    do {
        *--at = (char)('0' + v % 10);
        v /= 10;
        digits--;
    } while (at > buf && (v > 0 || digits > 0));
    text_bytes(t, at, (size_t)(buf + sizeof(buf) - at));
}

void text_u64(struct text *t, uint64_t v)
{
    text_padded(t, v, 1);
}

void text_i64(struct text *t, int64_t v)
{
    if (v < 0)
        text_bytes(t, "-", 1);
    text_u64(t, v < 0 ? 0 - (uint64_t)v : (uint64_t)v);
}

size_t text_len(const struct text *t)
{
    return (size_t)(t->at - t->start);
}

/* Days since 1970-01-01 to a date of the proleptic Gregorian calendar, counted in eras of 400 years
 * that begin on the first of March, so that the leap day is a year's last. */
void text_time(struct text *t, int64_t ns)
{
    uint64_t u = ns > 0 ? (uint64_t)ns : 0;
    uint64_t seconds = u / 1000000000u, days = seconds / 86400, of_day = seconds % 86400;
    uint64_t shifted = days + 719468, era = shifted / 146097, of_era = shifted % 146097;
    uint64_t year_of_era = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    uint64_t of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    uint64_t month_from_march = (5 * of_year + 2) / 153;
    uint64_t day = of_year - (153 * month_from_march + 2) / 5 + 1;
    uint64_t month = month_from_march < 10 ? month_from_march + 3 : month_from_march - 9;
    text_padded(t, era * 400 + year_of_era + (month <= 2 ? 1 : 0), 4);
    text_str(t, "-");
    text_padded(t, month, 2);
    text_str(t, "-");
    text_padded(t, day, 2);
    text_str(t, "T");
    text_padded(t, of_day / 3600, 2);
    text_str(t, ":");
    text_padded(t, of_day / 60 % 60, 2);
    text_str(t, ":");
    text_padded(t, of_day % 60, 2);
    text_str(t, ".");
    text_padded(t, u % 1000000000u, 9);
    text_str(t, "Z");
}
