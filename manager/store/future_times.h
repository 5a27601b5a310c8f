/* future_times.h - times in the store that a wrong clock has put into the future.
 *
 * Restart delays, update monitors and deadlines, drains and key rotation all count from stored
 * times. After a clock that was far ahead is set right they would wait until that date. One
 * operation moves every such time back to the moment of its change. The order among them is kept,
 * because the newest task of a slot and the tasks of an update are told by their times; whatever
 * was waited for starts again. Times that are only displayed stay as they are. */
#ifndef MANAGER_STORE_FUTURE_TIMES_H
#define MANAGER_STORE_FUTURE_TIMES_H

#include <stdbool.h>
#include <stdint.h>

struct store;
struct task;

#define FUTURE_TIMES_TOLERANCE_NS (INT64_C(600) * 1000000000)
/* 2025-01-01. A clock that shows less has not been set, and proves nothing about other times. */
#define FUTURE_TIMES_CLOCK_MIN_NS (INT64_C(1735689600) * 1000000000)

static inline bool time_is_far_ahead(int64_t time_ns, int64_t now_ns)
{
    return now_ns >= FUTURE_TIMES_CLOCK_MIN_NS && time_ns > now_ns &&
           time_ns - now_ns > FUTURE_TIMES_TOLERANCE_NS;
}

/* Is any such time far ahead of `now_ns`: outside the tasks, and in one task?
 * change_rewind_times() corrects them. */
bool future_times_outside_tasks(const struct store *s, int64_t now_ns);
bool future_times_in_task(const struct task *t, int64_t now_ns);

#endif
