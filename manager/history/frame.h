/* frame.h - the samples of all series at one time, as they are stored and sent. Pure.
 *
 *     struct frame_head, then n_rows of struct series_row in the order of their keys
 *
 * Numbers are little-endian. Each row has its own checksum, so a reader finds one series by
 * bisection, and need not read the others. */
#ifndef MANAGER_HISTORY_FRAME_H
#define MANAGER_HISTORY_FRAME_H

#include "common/err.h"
#include "manager/history/series.h"

#define FRAME_VERSION  1
#define FRAME_ROWS_MAX 8000

struct frame_head {
    char magic[8];
    uint32_t version;
    uint32_t step_s;
    int64_t time_s; /* the end of the step that it covers; a multiple of step_s */
    uint32_t n_rows;
    uint32_t crc; /* CRC-32 of the members above; those of the rows continue it */
};

#define FRAME_BYTES_MAX (sizeof(struct frame_head) + FRAME_ROWS_MAX * sizeof(struct series_row))

/* Appends a frame to `out`. Sorts `rows`, and leaves out those beyond FRAME_ROWS_MAX. */
void frame_encode(uint32_t step_s, int64_t time_s, struct series_rows *rows, struct buf *out);

/* ERR_CORRUPT, or ERR_UNIMPLEMENTED for another version. */
int frame_check_head(const struct frame_head *head, struct err *e);
bool frame_row_is_intact(const struct frame_head *head, const struct series_row *row);
size_t frame_bytes(const struct frame_head *head);

/* Checks the whole frame at the beginning of p[0..n). Errors as of frame_check_head(). */
int frame_check(const uint8_t *p, size_t n, struct frame_head *ret, struct err *e);

#endif
