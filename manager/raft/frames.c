/* frames.c - see frames.h. */
#include "manager/raft/frames.h"

#include <endian.h>
#include <inttypes.h>
#include <raft.h>
#include <string.h>

#include "common/mem.h"

#define PREAMBLE_BYTES 16
#define ENTRY_BYTES    16 /* term u64, type u8, three unused, length u32 */

static uint64_t u64_at(const uint8_t *p, size_t at)
{
    uint64_t v;
    memcpy(&v, p + at, sizeof(v));
    return le64toh(v);
}

/* How long a header of this type may be. */
struct bounds {
    size_t min, max;
    const char *name;
};

static const struct bounds *bounds_of(uint64_t type)
{
    static const struct bounds bounds[] = {
        [RAFT_IO_APPEND_ENTRIES] = {40, 48 + (size_t)ENTRY_BYTES * FRAME_ENTRIES_MAX,
                                    "AppendEntries"},
        [RAFT_IO_APPEND_ENTRIES_RESULT] = {24, 24, "AppendEntries result"},
        [RAFT_IO_REQUEST_VOTE] = {32, 40, "RequestVote"},
        [RAFT_IO_REQUEST_VOTE_RESULT] = {16, 24, "RequestVote result"},
        [RAFT_IO_INSTALL_SNAPSHOT] = {48, 64 + FRAME_CONFIGURATION, "InstallSnapshot"},
        [RAFT_IO_TIMEOUT_NOW] = {24, 24, "TimeoutNow"},
    };
    return type < ARRAY_SIZE(bounds) && bounds[type].max > 0 ? &bounds[type] : NULL;
}

static int check_preamble(const uint8_t *p, struct err *e)
{
    uint64_t type = u64_at(p, 0), len = u64_at(p, 8);
    const struct bounds *b = bounds_of(type);
    if (b == NULL)
        return err_set(e, ERR_CORRUPT, "unknown raft message type %" PRIu64, type);
    if (len < b->min || len > b->max || len % 8 != 0)
        return err_set(e, ERR_CORRUPT, "%s with a header of %" PRIu64 " bytes", b->name, len);
    return 0;
}

/* Term, previous index, its term, commit index, number of entries; then the entries' own headers.
 * libraft reserves eight bytes more than it writes. */
static int check_append(const uint8_t *h, size_t len, uint64_t *ret_payload, struct err *e)
{
    uint64_t n = u64_at(h, 32), sum = 0;
    if (n > (len - 40) / ENTRY_BYTES || len - 40 - n * ENTRY_BYTES > 8)
        return err_set(e, ERR_CORRUPT, "AppendEntries of %zu bytes claims %" PRIu64 " entries", len,
                       n);
    for (uint64_t i = 0; i < n; i++) {
        const uint8_t *entry = h + 40 + i * ENTRY_BYTES;
        uint32_t bytes;
        memcpy(&bytes, entry + 12, sizeof(bytes));
        bytes = le32toh(bytes);
        if (entry[8] != RAFT_COMMAND && entry[8] != RAFT_BARRIER && entry[8] != RAFT_CHANGE)
            return err_set(e, ERR_CORRUPT, "AppendEntries with an entry of type %u", entry[8]);
        if (bytes == 0 || bytes % 8 != 0 || bytes > FRAME_ENTRY_BYTES_MAX)
            return err_set(e, ERR_CORRUPT, "AppendEntries with an entry of %u bytes", bytes);
        sum += bytes;
    }
    if (sum > FRAME_ENTRIES_BYTES)
        return err_set(e, ERR_CORRUPT, "AppendEntries with %" PRIu64 " bytes of entries", sum);
    *ret_payload = sum;
    return 0;
}

/* Version 1, their number, then for each server its id, its address with a NUL, its role; padded.
 */
static bool is_configuration(const uint8_t *p, size_t len)
{
    if (len < 9 || p[0] != 1)
        return false;
    uint64_t n = u64_at(p, 1);
    size_t at = 9;
    for (uint64_t i = 0; i < n; i++) {
        if (len - at < 8)
            return false;
        at += 8;
        const uint8_t *end = memchr(p + at, 0, len - at);
        if (end == NULL || (size_t)(end - p) + 1 >= len || end[1] > RAFT_SPARE)
            return false;
        at = (size_t)(end - p) + 2;
    }
    return len - at < 8;
}

/* Term, last index, its term, configuration's index and length; the configuration; the snapshot's
 * length. Here too eight bytes more are reserved than written. */
static int check_snapshot(const uint8_t *h, size_t len, uint64_t *ret_payload, struct err *e)
{
    uint64_t conf = u64_at(h, 32);
    if (conf > len - 48 || len - 48 - conf > 8)
        return err_set(e, ERR_CORRUPT,
                       "InstallSnapshot of %zu bytes claims a configuration of %" PRIu64, len,
                       conf);
    if (!is_configuration(h + 40, conf))
        return err_set(e, ERR_CORRUPT, "InstallSnapshot with an invalid configuration");
    uint64_t bytes = u64_at(h, 40 + conf);
    if (bytes == 0 || bytes > FRAME_SNAPSHOT_BYTES)
        return err_set(e, ERR_CORRUPT, "InstallSnapshot of %" PRIu64 " bytes", bytes);
    *ret_payload = bytes;
    return 0;
}

static int check_header(struct frames *f, struct err *e)
{
    const uint8_t *h = f->head.data + PREAMBLE_BYTES;
    size_t len = f->head.len - PREAMBLE_BYTES;
    switch (u64_at(f->head.data, 0)) {
    case RAFT_IO_APPEND_ENTRIES:
        return check_append(h, len, &f->payload_left, e);
    case RAFT_IO_INSTALL_SNAPSHOT:
        return check_snapshot(h, len, &f->payload_left, e);
    default:
        return 0; /* its length was all that there is to check */
    }
}

/* Adds to the head until it has `want` bytes. False: it has not. */
static bool gather(struct frames *f, size_t want, const uint8_t **p, size_t *n)
{
    size_t take = want - f->head.len < *n ? want - f->head.len : *n;
    buf_add(&f->head, *p, take);
    *p += take;
    *n -= take;
    return f->head.len == want;
}

int frames_feed(struct frames *f, const uint8_t *p, size_t n,
                void (*pass)(void *arg, const uint8_t *p, size_t n), void *arg, struct err *e)
{
    while (n > 0) {
        if (f->payload_left > 0) {
            size_t take = f->payload_left < n ? (size_t)f->payload_left : n;
            pass(arg, p, take);
            f->payload_left -= take;
            p += take;
            n -= take;
            continue;
        }
        if (f->head.len < PREAMBLE_BYTES) {
            if (!gather(f, PREAMBLE_BYTES, &p, &n))
                return 0;
            if (check_preamble(f->head.data, e) < 0)
                return ERR_CORRUPT;
            continue;
        }
        if (!gather(f, PREAMBLE_BYTES + (size_t)u64_at(f->head.data, 8), &p, &n))
            return 0;
        if (check_header(f, e) < 0)
            return ERR_CORRUPT;
        pass(arg, f->head.data, f->head.len);
        buf_done(&f->head); /* a large one is not kept for the small ones that follow */
    }
    return 0;
}

void frames_done(struct frames *f)
{
    buf_done(&f->head);
}
