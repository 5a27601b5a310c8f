/* text.h - puts a line together in a fixed buffer: what the shim has instead of printf.
 *
 * What does not fit is cut off; the text always ends in NUL. */
#ifndef AGENT_SHIM_TEXT_H
#define AGENT_SHIM_TEXT_H

#include <stddef.h>
#include <stdint.h>

struct text {
    char *start, *at, *end; /* end points at the last byte, kept for the NUL */
};

void text_init(struct text *t, char *buf, size_t size); /* size >= 1 */
void text_bytes(struct text *t, const void *p, size_t n);
void text_str(struct text *t, const char *s);
void text_u64(struct text *t, uint64_t v);
void text_i64(struct text *t, int64_t v);
void text_padded(struct text *t, uint64_t v, int digits); /* with leading zeros */
size_t text_len(const struct text *t);

/* `ns` since 1970 UTC as 2026-11-23T20:41:46.123456789Z. */
void text_time(struct text *t, int64_t ns);

#endif
