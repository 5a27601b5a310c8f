/* passphrase_test.c - tests cli/passphrase.c. */
#include "cli/passphrase.h"

#include "common/buf.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define BYTES(literal) literal, sizeof(literal) - 1

static void then_read_as(const char *file, size_t n, const char *expected)
{
    CLEANUP(buf_done) struct buf text = {0};
    buf_add(&text, file, n);
    passphrase_normalize(&text);
    ck_assert_uint_eq(text.len, strlen(expected));
    ck_assert_mem_eq(text.data, expected, text.len);
}

START_TEST(a_file_reads_as_what_was_typed_however_it_was_saved)
{
    then_read_as(BYTES("k\xc3\xa4se\n"), "k\xc3\xa4se");
    then_read_as(BYTES("\xef\xbb\xbfk\xc3\xa4se\r\n\r\n"), "k\xc3\xa4se");
    then_read_as(BYTES("\xff\xfek\0\xe4\0s\0e\0\r\0\n\0"), "k\xc3\xa4se");
    then_read_as(BYTES(" two\r\nlines "), " two\nlines ");
}
END_TEST

UNIT_MAIN("cli/passphrase", a_file_reads_as_what_was_typed_however_it_was_saved)
