/* crc.c - see crc.h. */
#include "manager/raft/log/crc.h"

#include <endian.h>
#include <string.h>

void crc_table_init(struct crc_table *t)
{
    t->of[0][0] = 0;
    for (size_t b = 1; b < 256; b++) {
        uint32_t half = t->of[0][b / 2];
        t->of[0][b] = (half << 1) ^ (((half >> 31) ^ (b & 1)) != 0 ? CRC_POLYNOMIAL : 0);
    }
    for (size_t k = 1; k < 8; k++)
        for (size_t b = 0; b < 256; b++)
            t->of[k][b] = (t->of[k - 1][b] << 8) ^ t->of[0][t->of[k - 1][b] >> 24];
}

uint32_t crc_add(const struct crc_table *t, uint32_t crc, const uint8_t *p, size_t n)
{
    for (; n >= 8; p += 8, n -= 8) {
        uint32_t word;
        memcpy(&word, p, sizeof(word));
        word = be32toh(word) ^ crc;
        crc = t->of[3][p[4]] ^ t->of[2][p[5]] ^ t->of[1][p[6]] ^ t->of[0][p[7]] ^
              t->of[7][word >> 24] ^ t->of[6][(word >> 16) & 0xff] ^ t->of[5][(word >> 8) & 0xff] ^
              t->of[4][word & 0xff];
    }
    for (size_t i = 0; i < n; i++)
        crc = (crc << 8) ^ t->of[0][(crc >> 24) ^ p[i]];
    return crc;
}
