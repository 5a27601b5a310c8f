/* rates.h - from the kernel's counters to what is used per second. Pure. */
#ifndef AGENT_API_TASKS_RATES_H
#define AGENT_API_TASKS_RATES_H

#include <stdint.h>

#include "agent/swarmd/api/json/stats_json.h"

struct rate_counters {
    uint64_t at_ns; /* monotonic */
    uint64_t cpu_ns, rx_bytes, tx_bytes, read_bytes, written_bytes;
};

struct rates {
    uint64_t nano_cpus, rx_bytes_per_second, tx_bytes_per_second;
    uint64_t read_bytes_per_second, written_bytes_per_second;
};

/* Of a container, with all its interfaces together. */
struct rate_counters rates_of_sample(const struct stats_sample *s, uint64_t at_ns);

/* A counter that has gone back, as when an interface is removed, gives 0. */
struct rates rates_between(const struct rate_counters *before, const struct rate_counters *now);

/* The time that all CPUs were busy, from /proc/stat, in which a second has `ticks`. */
uint64_t rates_read_busy_ns(const char *text, unsigned ticks);

/* MemTotal less MemAvailable, from /proc/meminfo. */
uint64_t rates_read_used_memory(const char *text);

#endif
