/* throttle.h - a few lines for many, where strangers decide how often something happens.
 *
 * Whoever opens thousands of connections shall not fill our log, and with it the disk, as well. Of
 * each kind of line THROTTLE_LINES are written in THROTTLE_MS; the first one after that says how
 * many were left out.
 *
 * One struct throttle per kind of line and owner, all zero at first; nothing to free. */
#ifndef COMMON_THROTTLE_H
#define COMMON_THROTTLE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/log.h"

#define THROTTLE_LINES 5
#define THROTTLE_MS    10000

struct throttle {
    uint64_t since_ms; /* when the first of `written` was */
    unsigned written;
    uint64_t left_out; /* since the last line */
};

/* True: a line may be written at now_ms (loop_now_ms()), and *ret_left_out were not before it. */
bool throttle_admits(struct throttle *t, uint64_t now_ms, uint64_t *ret_left_out);

/* log_line(), if the throttle admits it. */
void throttle_log(struct throttle *t, uint64_t now_ms, enum log_level level, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif
