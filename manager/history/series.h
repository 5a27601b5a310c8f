/* series.h - what the history keeps of a service, node or route, and how samples combine. Pure.
 *
 * A key begins with the kind of its series, and related series share a prefix:
 *
 *     service   1, 7 bytes of the SHA-256 of its stack, 8 bytes of that of its name
 *     node      2, 15 bytes of its id
 *     route     3, 7 bytes of that of its stack, 4 of its service's name, 4 of its own name
 *
 * So a service that is removed and created again continues its series, unless it is in another
 * stack, and a stack includes the services that it once had. */
#ifndef MANAGER_HISTORY_SERIES_H
#define MANAGER_HISTORY_SERIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/id.h"

#define SERIES_KEY_BYTES 16

/* The order is part of the stored format. */
enum series_value {
    SERIES_NANO_CPUS,
    SERIES_MEMORY,
    SERIES_RX,
    SERIES_TX,
    SERIES_READ,
    SERIES_WRITTEN,
    SERIES_RUNNING,
    SERIES_DESIRED,
    SERIES_RESTARTS,
    SERIES_DISK_USED,
    SERIES_DISK_SIZE,
    SERIES_VALUES,

    /* Those of a route, in the same places: counts within the step. */
    SERIES_REQUESTS = 0,
    SERIES_ERRORS,
    SERIES_LATENCIES, /* and on: RouteCounts.latencies, without the last */
};

struct series_row {
    uint8_t key[SERIES_KEY_BYTES];
    float values[SERIES_VALUES]; /* NAN: not known */
    uint32_t crc;                /* frame.h's */
};

struct series_rows {
    struct series_row *v;
    size_t n, cap;
};

/* The series whose keys begin with `len` bytes of `key`. Zeroed: all. */
struct series_prefix {
    uint8_t key[SERIES_KEY_BYTES];
    size_t len;
};

/* `stack` is "" for a service of none. `name` NULL: all services of the stack. */
struct series_prefix series_of_service(const char *stack, const char *name);
struct series_prefix series_of_node(struct id node);
/* `route` NULL: all routes of the service. */
struct series_prefix series_of_route(const char *stack, const char *service, const char *route);

void series_add(struct series_rows *rows, const struct series_row *row);
void series_done(struct series_rows *rows);
void series_sort(struct series_rows *rows);

/* Replaces the rows of each key, which are of successive times, by one for the whole time. */
void series_condense(struct series_rows *rows);
/* The sum of rows of one time. A value that none of them knows is not known. */
struct series_row series_sum(const struct series_rows *rows);

/* The API's answer about `of`. `points` has a row for each step from `first_s` on. */
void series_write_json(const struct series_prefix *of, const struct series_rows *points,
                       int64_t first_s, uint32_t step_s, struct buf *out);

#endif
