/* utf16.h - reads the UTF-16 that Windows PowerShell writes.
 *
 * iconv() would load a module from the host's C library, which does not fit the C library in the
 * tarball. Pure. */
#ifndef COMMON_UTF16_H
#define COMMON_UTF16_H

#include <stdbool.h>
#include <stddef.h>

struct buf;

/* Appends `text` to `out` as UTF-8, without its byte order mark. Returns false, and leaves the
 * length of `out` as it was, if there is no such mark or the text is malformed (RFC 2781). */
bool utf16_to_utf8(const char *text, size_t len, struct buf *out);

#endif
