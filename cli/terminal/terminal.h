/* terminal.h - the width of a terminal, and of text on it.
 *
 * Widths are in terminal columns: two for a CJK character or an emoji, none for a combining mark,
 * whatever the user's locale is. Texts are UTF-8 without control characters (app_escaped()). */
#ifndef CLI_TERMINAL_TERMINAL_H
#define CLI_TERMINAL_TERMINAL_H

#include <stddef.h>
#include <stdio.h>

/* 0 if `f` is not a terminal, or one that has no size. */
size_t terminal_columns(FILE *f);

size_t terminal_width(const char *text, size_t n);

/* The length in bytes of the longest beginning of `text` that fits into `columns`. */
size_t terminal_fitting_bytes(const char *text, size_t columns);

/* The length in bytes of the first line if `text` is wrapped at `columns`, between words where that
 * is possible. At least one character, unless `text` is empty. *ret_rest is the next line. */
size_t terminal_wrap(const char *text, size_t columns, const char **ret_rest);

/* Prints `first`, `text` and a newline. On a terminal the text is wrapped, and each further line
 * begins with `further`. */
void terminal_print_wrapped(FILE *f, const char *first, const char *further, const char *text);

#endif
