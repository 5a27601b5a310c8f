/* crc_test.c - tests manager/raft/log/crc.c and its use in overrides.c against libraft's own. */
#include "manager/raft/log/crc.h"

#include "tests/lib/unit.h"

unsigned libraft_crc(const void *p, size_t n, unsigned crc) __asm__("__real_byteCrc32");
unsigned override_crc(const void *p, size_t n, unsigned crc) __asm__("__wrap_byteCrc32");

START_TEST(it_is_librafts_at_any_length_and_alignment)
{
    uint8_t bytes[5000];
    uint32_t x = 1;
    for (size_t i = 0; i < sizeof(bytes); i++) {
        x = x * 1664525 + 1013904223;
        bytes[i] = (uint8_t)(x >> 24);
    }
    struct crc_table table;
    crc_table_init(&table);
    for (size_t at = 0; at < 8; at++)
        for (size_t n = 0; at + n <= sizeof(bytes); n += n < 40 ? 1 : 61) {
            unsigned expected = libraft_crc(bytes + at, n, x);
            ck_assert_uint_eq(crc_add(&table, x, bytes + at, n), expected);
            ck_assert_uint_eq(override_crc(bytes + at, n, x), expected);
        }
}
END_TEST

UNIT_MAIN("manager/raft/log/crc", it_is_librafts_at_any_length_and_alignment)
