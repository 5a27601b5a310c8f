/* user_text.h - text files that users write, in the encodings that their editors produce. */
#ifndef CLI_USER_TEXT_H
#define CLI_USER_TEXT_H

#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

/* Appends `bytes` to `ret` as UTF-8 without a byte order mark. UTF-16 is converted, and lines that
 * all end in CR alone end in LF. ERR_INVALID, naming `path`, if there is a NUL byte. */
int user_text_decode(struct buf *bytes, const char *path, struct buf *ret, struct err *e);

/* Reads a file of at most `max_bytes`, and decodes it. */
int user_text_read(const char *path, size_t max_bytes, struct buf *ret, struct err *e);
/* The same, where the path - means standard input. */
int user_text_read_input(const char *path, size_t max_bytes, struct buf *ret, struct err *e);

#endif
