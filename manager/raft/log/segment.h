/* segment.h - reads the bytes of one of libraft's log segments, and tells a torn write from damage.
 * Pure.
 *
 *     segment   format (u64: 1) | batch | batch | ... | zeros, while the segment is open
 *     batch     CRC of header (u32) | CRC of data (u32) | header | data
 *     header    count (u64) | count x { term (u64), type (u8), 3 unused bytes, size (u32) }
 *
 * Numbers are little-endian. An open segment is allocated as zeros, so what a torn write did not
 * reach reads as zeros: its end, or whole sectors. Any other difference is damage. */
#ifndef MANAGER_RAFT_SEGMENT_H
#define MANAGER_RAFT_SEGMENT_H

#include <stddef.h>
#include <stdint.h>

#define RAFT_FILE_FORMAT 1 /* the first word of segments, metadata files and .meta files */

/* The intact batches at the start of a segment. */
struct segment {
    size_t bytes; /* where they end; 0: the format is wrong */
    uint64_t entries, commands;
    uint64_t term_max;
    uint64_t marked_entry; /* which entry, counted from 1, has the fingerprint; 0: none */
};

enum tail_kind {
    TAIL_EMPTY,     /* zeros, or nothing */
    TAIL_TORN,      /* the start of a write that did not finish */
    TAIL_LOST_BYTE, /* a whole batch, but that one byte near its end reads as zero */
    TAIL_DAMAGED,
};

/* What follows the intact batches of an open segment. */
struct tail {
    enum tail_kind kind;
    const char *why; /* TAIL_DAMAGED */
    size_t at;       /* TAIL_LOST_BYTE: where it is, and its value */
    uint8_t value;
};

struct segment segment_read(const uint8_t *p, size_t n, uint64_t fingerprint);
/* `at` is segment_read()'s `bytes`. */
struct tail segment_tail(const uint8_t *p, size_t n, size_t at);

/* Identifies a command entry by a part of its envelope's random nonce. 0: too short for one. */
uint64_t entry_fingerprint(const void *data, size_t n);

/* libraft's CRC-32 (crc.h). */
uint32_t raft_file_crc(const void *p, size_t n);
/* The little-endian word at `at`; what lies beyond `n` reads as zeros. */
uint64_t raft_file_word(const uint8_t *p, size_t n, size_t at);

#endif
