/* segment.c - see segment.h. */
#include "manager/raft/log/segment.h"

#include <assert.h>
#include <endian.h>
#include <raft.h>
#include <stdbool.h>
#include <string.h>

#include "manager/raft/log/crc.h"
#include "manager/raft/log/seal.h"

#define WORD               ((size_t)8)
#define PREAMBLE_BYTES     ((size_t)16) /* both CRCs and the count */
#define ENTRY_HEADER_BYTES ((size_t)16)
#define BATCH_ENTRIES_MAX  (1u << 18) /* libraft's limit */
#define SECTOR_BYTES       ((size_t)512)
#define COUNTS_TRIED       8
#define ENVELOPE_NONCE_AT  8 /* these two: see seal.h */
#define ENVELOPE_LENGTH_AT 24

struct reader {
    const uint8_t *p;
    size_t n;
    size_t zeros_at; /* all from here on is zero; set by segment_tail() */
    struct crc_table table;
};

struct batch {
    size_t at, data_at, end; /* `end` may lie beyond the file */
    size_t count;
    uint32_t header_crc, data_crc;
};

struct entry {
    uint64_t term;
    uint8_t type;
    size_t size;
};

static void reader_init(struct reader *r, const uint8_t *p, size_t n)
{
    r->p = p;
    r->n = r->zeros_at = n;
    crc_table_init(&r->table);
}

static uint32_t crc_of(const struct reader *r, size_t from, size_t to)
{
    assert(from <= to && to <= r->n);
    return crc_add(&r->table, 0, r->p + from, to - from);
}

uint32_t raft_file_crc(const void *p, size_t n)
{
    struct reader r;
    reader_init(&r, p, n);
    return crc_of(&r, 0, n);
}

uint64_t raft_file_word(const uint8_t *p, size_t n, size_t at)
{
    uint64_t word = 0;
    if (at < n)
        memcpy(&word, p + at, n - at < WORD ? n - at : WORD);
    return le64toh(word);
}

uint64_t entry_fingerprint(const void *data, size_t n)
{
    return n < seal_size(0) ? 0 : raft_file_word(data, n, ENVELOPE_NONCE_AT);
}

static struct entry entry_of(const struct reader *r, const struct batch *b, size_t i)
{
    size_t at = b->at + PREAMBLE_BYTES + i * ENTRY_HEADER_BYTES;
    uint64_t rest = raft_file_word(r->p, r->n, at + WORD);
    return (struct entry){raft_file_word(r->p, r->n, at), (uint8_t)rest, (size_t)(rest >> 32)};
}

static bool is_plausible(struct entry e)
{
    return e.type >= RAFT_COMMAND && e.type <= RAFT_CHANGE && e.size % WORD == 0;
}

/* True if the header at `at` is intact. Otherwise `end` is 0, and an impossible count reads as 0.
 */
static bool read_header(const struct reader *r, size_t at, struct batch *b)
{
    uint64_t crcs = raft_file_word(r->p, r->n, at);
    uint64_t count = raft_file_word(r->p, r->n, at + WORD);
    *b = (struct batch){.at = at,
                        .count = count <= BATCH_ENTRIES_MAX ? (size_t)count : 0,
                        .header_crc = (uint32_t)crcs,
                        .data_crc = (uint32_t)(crcs >> 32)};
    b->data_at = at + PREAMBLE_BYTES + b->count * ENTRY_HEADER_BYTES;
    if (b->count == 0 || b->data_at > r->n)
        return false;
    size_t end = b->data_at;
    for (size_t i = 0; i < b->count; i++) {
        struct entry e = entry_of(r, b, i);
        if (!is_plausible(e))
            return false;
        end += e.size;
    }
    if (crc_of(r, at + WORD, b->data_at) != b->header_crc)
        return false;
    b->end = end;
    return true;
}

struct segment segment_read(const uint8_t *p, size_t n, uint64_t fingerprint)
{
    struct segment s = {0};
    struct reader r;
    struct batch b;
    if (n < WORD || raft_file_word(p, n, 0) != RAFT_FILE_FORMAT)
        return s;
    reader_init(&r, p, n);
    s.bytes = WORD;
    while (read_header(&r, s.bytes, &b) && b.end <= n &&
           crc_of(&r, b.data_at, b.end) == b.data_crc) {
        size_t at = b.data_at;
        for (size_t i = 0; i < b.count; i++) {
            struct entry e = entry_of(&r, &b, i);
            s.entries++;
            s.commands += e.type == RAFT_COMMAND;
            s.term_max = e.term > s.term_max ? e.term : s.term_max;
            if (e.type == RAFT_COMMAND && fingerprint != 0 &&
                entry_fingerprint(p + at, e.size) == fingerprint)
                s.marked_entry = s.entries;
            at += e.size;
        }
        s.bytes = b.end;
    }
    return s;
}

/* ---------------------------------------------------------------- the tail */

static struct tail torn(void)
{
    return (struct tail){.kind = TAIL_TORN};
}

static struct tail damaged(const char *why)
{
    return (struct tail){.kind = TAIL_DAMAGED, .why = why};
}

static size_t sector_end(size_t at)
{
    return (at / SECTOR_BYTES + 1) * SECTOR_BYTES;
}

/* Zeros from `at` to the end of its sector, with data behind them. */
static bool is_hole(const struct reader *r, size_t at)
{
    size_t end = sector_end(at);
    if (end >= r->zeros_at)
        return false;
    while (at < end && r->p[at] == 0)
        at++;
    return at == end;
}

static bool has_hole(const struct reader *r, size_t after, size_t before)
{
    for (size_t at = sector_end(after); at < before && at < r->zeros_at; at += SECTOR_BYTES)
        if (is_hole(r, at))
            return true;
    return false;
}

/* Would changing one byte make [from, to) match `crc`? A CRC is linear, so the difference of the
 * two is the error, shifted by its distance from the end. If the wrong byte is one of the stored
 * CRC, `at` is SIZE_MAX. */
static bool find_wrong_byte(const struct reader *r, size_t from, size_t to, uint32_t crc,
                            struct tail *ret)
{
    uint32_t error = crc_of(r, from, to) ^ crc;
    for (size_t back = 0; error != 0 && back < sizeof(crc) + to - from; back++) {
        if (error <= UINT8_MAX) {
            size_t at = back < sizeof(crc) ? SIZE_MAX : to - 1 - (back - sizeof(crc));
            *ret = (struct tail){.kind = TAIL_LOST_BYTE, .at = at, .value = (uint8_t)error};
            return true;
        }
        for (int bit = 0; bit < 8; bit++)
            error = (error & 1) != 0 ? ((error ^ CRC_POLYNOMIAL) >> 1) | (UINT32_C(1) << 31)
                                     : error >> 1;
    }
    return false;
}

static bool is_among_last_zeros(const struct reader *r, const struct tail *t)
{
    return t->at >= r->zeros_at && t->at < r->n;
}

/* A changed count moves the header's end, which hides it from find_wrong_byte(). */
static bool has_changed_count(const struct reader *r, const struct batch *b)
{
    size_t entries_at = b->at + PREAMBLE_BYTES;
    for (size_t count = 1; count <= COUNTS_TRIED; count++) {
        const uint8_t word[WORD] = {(uint8_t)count};
        size_t bytes = count * ENTRY_HEADER_BYTES;
        if (entries_at + bytes <= r->n && crc_add(&r->table, crc_add(&r->table, 0, word, WORD),
                                                  r->p + entries_at, bytes) == b->header_crc)
            return true;
    }
    return false;
}

static struct tail judge_header(const struct reader *r, const struct batch *b)
{
    const struct tail mismatch = damaged("the checksum of a batch header does not match");
    struct tail wrong;
    if (r->zeros_at <= b->at + WORD || is_hole(r, b->at))
        return torn();
    if (has_changed_count(r, b))
        return mismatch;
    if (has_hole(r, b->at, b->data_at))
        return torn();
    if (r->zeros_at > b->data_at || b->count == 0)
        return mismatch;
    for (size_t i = 0; i < b->count; i++)
        if (b->at + PREAMBLE_BYTES + i * ENTRY_HEADER_BYTES + WORD < r->zeros_at &&
            !is_plausible(entry_of(r, b, i)))
            return mismatch;
    if (b->data_at <= r->n && b->data_at - r->zeros_at < SECTOR_BYTES &&
        find_wrong_byte(r, b->at + WORD, b->data_at, b->header_crc, &wrong) &&
        !is_among_last_zeros(r, &wrong))
        return mismatch;
    return torn();
}

/* Where the batch ends without the last envelope's padding: zeros there are no sign of a tear. */
static size_t content_end(const struct reader *r, const struct batch *b)
{
    struct entry last = entry_of(r, b, b->count - 1);
    size_t at = b->end - last.size;
    uint64_t length = raft_file_word(r->p, r->n, at + ENVELOPE_LENGTH_AT);
    if (last.type != RAFT_COMMAND || length > last.size || seal_size(length) != last.size)
        return b->end;
    return at + seal_size(0) + length;
}

static struct tail judge_data(const struct reader *r, const struct batch *b)
{
    const struct tail mismatch = damaged("the checksum of a batch does not match");
    struct tail wrong;
    if (r->zeros_at > b->end)
        return mismatch;
    if (b->end > r->n || b->end - r->zeros_at >= SECTOR_BYTES || has_hole(r, b->at, b->end))
        return torn();
    if (find_wrong_byte(r, b->data_at, b->end, b->data_crc, &wrong))
        return is_among_last_zeros(r, &wrong) ? wrong : mismatch;
    return r->zeros_at < content_end(r, b) ? torn() : mismatch;
}

struct tail segment_tail(const uint8_t *p, size_t n, size_t at)
{
    struct reader r;
    struct batch b;
    assert(at <= n);
    reader_init(&r, p, n);
    while (r.zeros_at >= at + WORD && raft_file_word(p, n, r.zeros_at - WORD) == 0)
        r.zeros_at -= WORD;
    while (r.zeros_at > at && p[r.zeros_at - 1] == 0)
        r.zeros_at--;
    if (r.zeros_at == at)
        return (struct tail){.kind = TAIL_EMPTY};
    for (size_t later = at + WORD; later < r.zeros_at; later += WORD)
        if (read_header(&r, later, &b))
            return damaged(at == 0 ? "the format number is wrong"
                                   : "a batch is unreadable, and later ones follow it");
    if (at == 0)
        return r.zeros_at < WORD || is_hole(&r, 0) ? torn() : damaged("the format number is wrong");
    return read_header(&r, at, &b) ? judge_data(&r, &b) : judge_header(&r, &b);
}
