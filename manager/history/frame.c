/* frame.c - see frame.h. */
#include "manager/history/frame.h"

#include <string.h>
#include <zlib.h>

#define MAGIC "SWARMHIS"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "structs are stored as they are");
_Static_assert(sizeof(struct frame_head) == 32 && sizeof(struct series_row) == 64,
               "another layout needs another FRAME_VERSION");

static uint32_t head_crc(const struct frame_head *head)
{
    return (uint32_t)crc32(0, (const Bytef *)head, offsetof(struct frame_head, crc));
}

static uint32_t row_crc(const struct frame_head *head, const struct series_row *row)
{
    return (uint32_t)crc32(head->crc, (const Bytef *)row, offsetof(struct series_row, crc));
}

void frame_encode(uint32_t step_s, int64_t time_s, struct series_rows *rows, struct buf *out)
{
    struct frame_head head = {.version = FRAME_VERSION,
                              .step_s = step_s,
                              .time_s = time_s,
                              .n_rows =
                                  (uint32_t)(rows->n < FRAME_ROWS_MAX ? rows->n : FRAME_ROWS_MAX)};
    memcpy(head.magic, MAGIC, sizeof(head.magic));
    head.crc = head_crc(&head);
    buf_add(out, &head, sizeof(head));
    series_sort(rows);
    for (size_t i = 0; i < head.n_rows; i++) {
        rows->v[i].crc = row_crc(&head, &rows->v[i]);
        buf_add(out, &rows->v[i], sizeof(rows->v[i]));
    }
}

int frame_check_head(const struct frame_head *head, struct err *e)
{
    if (memcmp(head->magic, MAGIC, sizeof(head->magic)) != 0 || head->crc != head_crc(head))
        return err_set(e, ERR_CORRUPT, "its header is damaged");
    if (head->version != FRAME_VERSION)
        return err_set(e, ERR_UNIMPLEMENTED, "its format %u is unknown", head->version);
    if (head->n_rows > FRAME_ROWS_MAX || head->step_s == 0 || head->time_s % head->step_s != 0)
        return err_set(e, ERR_CORRUPT, "its header is invalid");
    return 0;
}

bool frame_row_is_intact(const struct frame_head *head, const struct series_row *row)
{
    return row->crc == row_crc(head, row);
}

size_t frame_bytes(const struct frame_head *head)
{
    return sizeof(*head) + head->n_rows * sizeof(struct series_row);
}

int frame_check(const uint8_t *p, size_t n, struct frame_head *ret, struct err *e)
{
    struct frame_head head = {0};
    if (n >= sizeof(head))
        memcpy(&head, p, sizeof(head));
    int rv = frame_check_head(&head, e);
    if (rv < 0)
        return rv;
    if (n < frame_bytes(&head))
        return err_set(e, ERR_CORRUPT, "it is truncated");
    for (size_t at = sizeof(head); at < frame_bytes(&head); at += sizeof(struct series_row)) {
        struct series_row row;
        memcpy(&row, p + at, sizeof(row));
        if (!frame_row_is_intact(&head, &row))
            return err_set(e, ERR_CORRUPT, "a row is damaged");
    }
    *ret = head;
    return 0;
}
