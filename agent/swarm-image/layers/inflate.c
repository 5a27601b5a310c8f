/* inflate.c - see inflate.h. */
#include "agent/swarm-image/layers/inflate.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/mem.h"

#define BLOCK_BYTES (256 * 1024)

static const struct magic {
    const char *bytes;
    size_t len;
    int filter;
} magics[] = {
    {"\x1f\x8b\x08", 3, ARCHIVE_FILTER_GZIP},
    {"\x28\xb5\x2f\xfd", 4, ARCHIVE_FILTER_ZSTD},
    {"\xfd\x37\x7a\x58\x5a\x00", 6, ARCHIVE_FILTER_XZ},
    {"BZh", 3, ARCHIVE_FILTER_BZIP2},
};

struct source {
    char block[BLOCK_BYTES];
    size_t first; /* bytes of `block` that the look at the beginning has taken */
};

static ssize_t read_in(char *to, size_t n)
{
    ssize_t got;
    do {
        got = read(INFLATE_IN_FD, to, n);
    } while (got < 0 && errno == EINTR);
    return got;
}

static ssize_t on_read(struct archive *a, void *arg, const void **ret)
{
    struct source *s = arg;
    ssize_t n = (ssize_t)s->first;
    *ret = s->block;
    s->first = 0;
    if (n == 0)
        n = read_in(s->block, sizeof(s->block));
    if (n < 0)
        archive_set_error(a, errno, "read");
    return n;
}

static int copy_plain(struct source *s, struct err *e)
{
    ssize_t n = (ssize_t)s->first;
    do {
        if (n > 0 && fs_write_all(INFLATE_OUT_FD, s->block, (size_t)n, e) < 0)
            return e->code;
        n = read_in(s->block, sizeof(s->block));
    } while (n > 0);
    return n < 0 ? err_errno(e, errno, "read") : 0;
}

static int copy_data(struct archive *a, char *block, struct err *e)
{
    la_ssize_t n;
    while ((n = archive_read_data(a, block, BLOCK_BYTES)) > 0)
        if (fs_write_all(INFLATE_OUT_FD, block, (size_t)n, e) < 0)
            return e->code;
    return n < 0 ? err_set(e, ERR_CORRUPT, "%s", archive_error_string(a)) : 0;
}

static int decompress(struct source *s, int filter, struct err *e)
{
    struct archive_entry *ae;
    struct archive *a = archive_read_new();
    int rv = 0;
    if (a == NULL || archive_read_append_filter(a, filter) != ARCHIVE_OK ||
        archive_read_support_format_raw(a) != ARCHIVE_OK ||
        archive_read_support_format_empty(a) != ARCHIVE_OK ||
        archive_read_open(a, s, NULL, on_read, NULL) != ARCHIVE_OK ||
        archive_error_string(a) != NULL) /* cut before its first byte of output: not empty */
        rv = err_set(e, ERR_CORRUPT, "%s", a != NULL ? archive_error_string(a) : "libarchive");
    int header = rv == 0 ? archive_read_next_header(a, &ae) : ARCHIVE_FATAL;
    if (rv == 0 && header == ARCHIVE_OK) {
        CLEANUP(freep) char *block = xmalloc(BLOCK_BYTES);
        rv = copy_data(a, block, e);
    } else if (rv == 0 && header != ARCHIVE_EOF) {
        rv = err_set(e, ERR_CORRUPT, "%s", archive_error_string(a));
    }
    if (rv == 0 && archive_filter_bytes(a, -1) == 0) /* libarchive takes that for the end */
        rv = err_set(e, ERR_CORRUPT, "the header of the compressed stream is damaged");
    archive_read_free(a);
    return rv;
}

static int filter_of(const char *head, size_t n)
{
    /* zstd may begin with a skippable frame, 0x184D2A50 to 0x184D2A5F (RFC 8878, 3.1.2) */
    if (n >= 8 && (head[0] & 0xf0) == 0x50 && memcmp(head + 1, "\x2a\x4d\x18", 3) == 0)
        return ARCHIVE_FILTER_ZSTD;
    for (size_t i = 0; i < ARRAY_SIZE(magics); i++)
        if (n >= magics[i].len && memcmp(head, magics[i].bytes, magics[i].len) == 0)
            return magics[i].filter;
    return ARCHIVE_FILTER_NONE;
}

static int inflate(struct source *s, struct err *e)
{
    while (s->first < 8) {
        ssize_t n = read_in(s->block + s->first, sizeof(s->block) - s->first);
        if (n < 0)
            return err_errno(e, errno, "read");
        if (n == 0)
            break;
        s->first += (size_t)n;
    }
    int filter = filter_of(s->block, s->first);
    return filter != ARCHIVE_FILTER_NONE ? decompress(s, filter, e) : copy_plain(s, e);
}

bool inflate_is_compressed(const char *head, size_t n)
{
    return filter_of(head, n) != ARCHIVE_FILTER_NONE;
}

int inflate_run(void *unused)
{
    (void)unused;
    CLEANUP(freep) struct source *s = xcalloc(1, sizeof(*s));
    struct err e = {0};
    if (inflate(s, &e) == 0)
        return 0;
    (void)fs_write_all(INFLATE_ERROR_FD, e.msg, strlen(e.msg), NULL); /* or our exit code says it */
    return 1;
}
