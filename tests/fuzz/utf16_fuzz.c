/* utf16_fuzz.c - utf16_to_utf8() takes what iconv() takes, with the same result. */
#include <assert.h>
#include <iconv.h>
#include <stdint.h>
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/text/utf16.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(buf_done) struct buf ours = {0};
    buf_add(&text, size % 4 == 0 ? "\xff\xfe" : "\xfe\xff", 2);
    buf_add(&text, data, size);
    bool is_valid = utf16_to_utf8((const char *)text.data, text.len, &ours);

    size_t left = text.len, room = 2 * text.len;
    CLEANUP(freep) char *theirs = xmalloc(room);
    char *in = (char *)text.data, *out = theirs;
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    bool is_whole = iconv(converter, &in, &left, &out, &room) != (size_t)-1;
    iconv_close(converter);

    assert(is_valid == is_whole);
    assert(!is_valid || ours.len == (size_t)(out - theirs));
    assert(!is_valid || memcmp(ours.data, theirs, ours.len) == 0);
    return 0;
}
