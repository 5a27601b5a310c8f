/* throttle.c - see throttle.h. */
#include "common/net/throttle.h"

#include <stdarg.h>
#include <stdio.h>

#define LINE_BYTES 1024

bool throttle_admits(struct throttle *t, uint64_t now_ms, uint64_t *ret_left_out)
{
    if (t->written == 0 || now_ms - t->since_ms >= THROTTLE_MS) {
        t->since_ms = now_ms;
        t->written = 0;
    }
    if (t->written == THROTTLE_LINES) {
        t->left_out++;
        return false;
    }
    t->written++;
    *ret_left_out = t->left_out;
    t->left_out = 0;
    return true;
}

void throttle_log(struct throttle *t, uint64_t now_ms, enum log_level level, const char *fmt, ...)
{
    uint64_t left_out;
    char line[LINE_BYTES];
    va_list ap;
    if (!throttle_admits(t, now_ms, &left_out))
        return;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof(line), fmt, ap); /* a longer one is cut */
    va_end(ap);
    if (left_out > 0)
        log_line(level, "%s (%llu similar messages suppressed)", line,
                 (unsigned long long)left_out);
    else
        log_line(level, "%s", line);
}
