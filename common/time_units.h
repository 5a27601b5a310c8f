/* time_units.h - the units of time in nanoseconds. All are int64_t, like the times of clock.h. */
#ifndef COMMON_TIME_UNITS_H
#define COMMON_TIME_UNITS_H

#include <stdint.h>

#define MS_NS     INT64_C(1000000)
#define SECOND_NS (1000 * MS_NS)
#define MINUTE_NS (60 * SECOND_NS)
#define HOUR_NS   (60 * MINUTE_NS)
#define DAY_NS    (24 * HOUR_NS)
#define YEAR_NS   (365 * DAY_NS)

#endif
