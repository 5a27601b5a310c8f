/* crc.h - libraft's CRC-32: most significant bit first, no inversions. */
#ifndef MANAGER_RAFT_LOG_CRC_H
#define MANAGER_RAFT_LOG_CRC_H

#include <stddef.h>
#include <stdint.h>

#define CRC_POLYNOMIAL UINT32_C(0x04c11db7)

/* For eight bytes at a time: of[k][b] is the CRC of the byte b followed by k zeros. */
struct crc_table {
    uint32_t of[8][256];
};

void crc_table_init(struct crc_table *t);
/* Continues `crc` over p[0..n). */
uint32_t crc_add(const struct crc_table *t, uint32_t crc, const uint8_t *p, size_t n);

#endif
