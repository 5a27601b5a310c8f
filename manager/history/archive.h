/* archive.h - one manager's frames on disk: a file for each, which never changes once it is there.
 *
 * There are two tiers of ARCHIVE_FRAMES files at most: one frame for each step, and one for every
 * ARCHIVE_COARSE_STEPS steps. A frame is removed only to make room for another, so a wrong clock
 * cannot empty the archive. A damaged file is removed when it is read, and then fetched again.
 *
 * Every function blocks. An archive belongs to one thread at a time. `now_s` is the wall clock. */
#ifndef MANAGER_HISTORY_ARCHIVE_H
#define MANAGER_HISTORY_ARCHIVE_H

#include "common/err.h"
#include "manager/history/series.h"

#define ARCHIVE_FRAMES       1500
#define ARCHIVE_COARSE_STEPS 30
/* A frame is written only if this stays free, and unless it replaces one, room for a tier of frames
 * of its size: the history must not take the space that raft needs. */
#define ARCHIVE_RESERVE_BYTES (96u << 20)
#define ARCHIVE_REPLY_FRAMES  64
#define ARCHIVE_REPLY_BYTES   (1u << 20)

struct archive;

/* Lists the frames in `dir`, and changes nothing. The first frame creates the directory. */
struct archive *archive_open(const char *dir, uint32_t step_s);
void archive_free(struct archive *a); /* NULL is fine */

/* Stores those frames of p[0..n) that it lacks and that are recent enough for their tier. Returns
 * how many, or the first error. The last few that it could not write still answer pulls. */
int archive_put(struct archive *a, const uint8_t *p, size_t n, int64_t now_s, struct err *e);
/* The same without a sync for each of thousands of files. One that a power cut tears is damaged. */
int archive_import(struct archive *a, const uint8_t *p, size_t n, int64_t now_s, struct err *e);

/* Makes the coarse frames that are missing for times that have ended. */
int archive_condense(struct archive *a, int64_t now_s, struct err *e);

/* Appends a HistoryPull for the frames that it lacks. */
void archive_write_pull(const struct archive *a, int64_t now_s, struct buf *out);
/* Appends the frames that another manager's HistoryPull asks for, up to ARCHIVE_REPLY_FRAMES and
 * ARCHIVE_REPLY_BYTES. */
int archive_answer_pull(struct archive *a, const uint8_t *p, size_t n, struct buf *out,
                        struct err *e);
/* Appends at most `bytes_max` of frames for archive_put(): the coarse ones first, from the newest.
 */
int archive_export(struct archive *a, int64_t now_s, size_t bytes_max, struct buf *out,
                   struct err *e);

struct archive_query {
    struct series_prefix series; /* they are summed up */
    int64_t since_s, until_s;    /* neither is negative */
};

/* Appends series_write_json() of the finest tier that reaches back to since_s. */
int archive_query(struct archive *a, const struct archive_query *q, int64_t now_s, struct buf *out,
                  struct err *e);

#endif
