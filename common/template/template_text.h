/* template_text.h - Go's ways to read, format and escape text, for templates.
 *
 * A string of a template is any bytes, as in Go: `slice` may cut a character in two. */
#ifndef COMMON_TEMPLATE_TEXT_H
#define COMMON_TEMPLATE_TEXT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

#define TEMPLATE_WIDTH_MAX  1024
#define TEMPLATE_RESULT_MAX ((size_t)8 << 20) /* of a function that can repeat its arguments */
#define RUNE_INVALID        0xfffdu

/* The character at `p`, which has `n` bytes, at least one. Returns its length; a byte that is part
 * of no character is a RUNE_INVALID of length 1. */
size_t template_read_rune(const char *p, size_t n, uint32_t *ret);
void template_add_rune(struct buf *b, uint32_t rune);

/* Wipes and frees `b`, which may hold a secret. */
json_t *template_take_string(struct buf *b);

/* The string, character or number at `*p`, which is moved behind it. NULL if it is invalid, and
 * `ret_why` says so. */
json_t *template_read_literal(const char **p, const char *end, const char **ret_why);

/* Each appends `text` as the function of that name in text/template escapes it. */
void template_escape_html(struct buf *out, const struct buf *text);
void template_escape_js(struct buf *out, const struct buf *text);
void template_escape_query(struct buf *out, const struct buf *text);
/* As strconv.Quote(), or with `is_ascii` QuoteToASCII(). */
void template_add_quoted(struct buf *out, const struct buf *text, char quote, bool is_ascii);

/* The fewest digits that read as the same number, as Go's %v has them. */
void template_add_real(struct buf *b, double x);

/* fmt.Sprintf(). Where Go would print a remark such as %!s(MISSING), this fails; a value of the
 * wrong type is printed as by %v. */
json_t *template_printf(json_t *const *args, size_t n, struct err *e);

#endif
