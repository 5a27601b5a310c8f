/* metrics.h - writes numbers in Prometheus's text format, version 0.0.4.
 *
 *     static const struct metric tasks = {"swarm_tasks", METRIC_GAUGE, "Tasks, by state."};
 *     metric_begin(out, &tasks);
 *     metric_add(out, &tasks, LABELS("state", "running"), 7);
 *
 * There is no registry: modules keep plain counters, and whoever is asked writes them down. The
 * samples of one metric must follow its metric_begin(), with no other's between them. Every metric
 * is a line of docs/reference/metrics.md. */
#ifndef COMMON_METRICS_H
#define COMMON_METRICS_H

#include <stdint.h>

#include "common/buf.h"

#define METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

struct metric {
    const char *name;
    enum metric_type type;
    const char *help; /* one line, without a backslash */
};

/* Pairs of name and value, where `labels` are asked for; NULL is none. Values are any UTF-8. */
#define LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})

void metric_begin(struct buf *out, const struct metric *m);
void metric_add(struct buf *out, const struct metric *m, const char *const *labels, uint64_t value);
/* Is written in seconds, to the last digit. */
void metric_add_ns(struct buf *out, const struct metric *m, const char *const *labels, uint64_t ns);
/* A whole metric of one sample without labels. */
void metric_single(struct buf *out, const char *name, enum metric_type type, const char *help,
                   uint64_t value);

/* How long things took, from a quarter of a millisecond to a minute. Zeroed: empty. */
#define HISTOGRAM_BOUNDS 12
struct histogram {
    uint64_t
        counts[HISTOGRAM_BOUNDS + 1]; /* above the bound before, up to its own; then the rest */
    uint64_t sum_ns;
};

void histogram_note(struct histogram *h, uint64_t took_ns);
void metric_add_histogram(struct buf *out, const struct metric *m, const char *const *labels,
                          const struct histogram *h);

/* The kernel's monotonic clock, for a loop's stands still within a turn. To measure by, never to
 * decide by: a seed does not replay it. */
uint64_t metrics_now_ns(void);

#endif
