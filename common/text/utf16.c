/* utf16.c - see utf16.h. */
#include "common/text/utf16.h"

#include <stdint.h>

#include "common/buf.h"

#define BYTE_ORDER_MARK 0xfeff
#define SURROGATE_MASK  0xfc00
#define HIGH_SURROGATE  0xd800
#define LOW_SURROGATE   0xdc00

static uint32_t unit_at(const uint8_t *p, bool is_big_endian)
{
    return is_big_endian ? (uint32_t)p[0] << 8 | p[1] : (uint32_t)p[1] << 8 | p[0];
}

/* Returns the number of bytes written. */
static size_t put_utf8(uint8_t *to, uint32_t c)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t n = 1 + (size_t)(c >= 0x80) + (size_t)(c >= 0x800) + (size_t)(c >= 0x10000);
    for (size_t i = n - 1; i > 0; i--, c >>= 6)
        to[i] = (uint8_t)(0x80 | (c & 0x3f));
    to[0] = (uint8_t)(first[n] | c);
    return n;
}

bool utf16_to_utf8(const char *text, size_t len, struct buf *out)
{
    const uint8_t *p = (const uint8_t *)text;
    if (len < 2 || len % 2 != 0)
        return false;
    bool is_big_endian = p[0] == 0xfe;
    if (unit_at(p, is_big_endian) != BYTE_ORDER_MARK)
        return false;
    uint8_t *to = buf_reserve(out, 2 * len); /* once: the text may hold secrets */
    size_t written = 0;
    for (size_t i = 2; i < len; i += 2) {
        uint32_t c = unit_at(p + i, is_big_endian);
        if ((c & SURROGATE_MASK) == LOW_SURROGATE)
            return false;
        if ((c & SURROGATE_MASK) == HIGH_SURROGATE) {
            i += 2;
            uint32_t low = i < len ? unit_at(p + i, is_big_endian) : 0;
            if ((low & SURROGATE_MASK) != LOW_SURROGATE)
                return false;
            c = 0x10000 + ((c - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
        }
        written += put_utf8(to + written, c);
    }
    out->len += written;
    return true;
}
