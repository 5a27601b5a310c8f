/* template_text.c - characters, literals and escapes. See template_text.h. */
#include "common/template/template_text.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "common/mem.h"
#include "common/utf8.h"

#define RUNE_MAX 0x10ffffu

static const char escape_letters[] = "abfnrtv\\";
static const char escape_meanings[] = "\a\b\f\n\r\t\v\\";

size_t template_read_rune(const char *p, size_t n, uint32_t *ret)
{
    uint32_t first = (unsigned char)*p;
    size_t len = first < 0x80 ? 1 : utf8_char(p, n);
    *ret = len == 0 ? RUNE_INVALID : len == 1 ? first : first & (0x7fU >> len);
    for (size_t i = 1; i < len; i++)
        *ret = *ret << 6 | ((unsigned char)p[i] & 0x3fU);
    return len > 0 ? len : 1;
}

static bool is_rune(uint32_t rune)
{
    return rune <= RUNE_MAX && (rune < 0xd800 || rune > 0xdfff);
}

void template_add_rune(struct buf *b, uint32_t rune)
{
    rune = is_rune(rune) ? rune : RUNE_INVALID;
    size_t len = rune < 0x80 ? 1 : rune < 0x800 ? 2 : rune < 0x10000 ? 3 : 4;
    uint8_t bytes[4];
    for (size_t i = len - 1; i > 0; i--, rune >>= 6)
        bytes[i] = (uint8_t)(0x80 | (rune & 0x3f));
    bytes[0] = (uint8_t)(len > 1 ? 0xff00U >> len | rune : rune);
    buf_add(b, bytes, len);
}

json_t *template_take_string(struct buf *b)
{
    json_t *v = json_stringn_nocheck(buf_str(b), b->len);
    buf_wipe(b);
    return v;
}

/* ---- literals ---- */

/* What follows a backslash. \xff and \377 are bytes, the others characters. */
static bool read_escape(const char **p, const char *end, uint32_t *ret, bool *ret_is_byte)
{
    const char c = *(*p)++, *letter = strchr(escape_letters, c);
    bool is_octal = c >= '0' && c <= '7';
    *ret_is_byte = is_octal || c == 'x';
    if (letter != NULL || c == '"' || c == '\'') {
        *ret = (unsigned char)(letter != NULL ? escape_meanings[letter - escape_letters] : c);
        return true;
    }
    size_t n = is_octal ? 3 : c == 'x' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    *p -= is_octal;
    char digits[9] = "";
    if (n == 0 || (size_t)(end - *p) < n)
        return false;
    memcpy(digits, *p, n);
    *p += n;
    *ret = (uint32_t)strtoul(digits, NULL, is_octal ? 8 : 16);
    return strspn(digits, is_octal ? "01234567" : "0123456789abcdefABCDEF") == n &&
           (*ret_is_byte ? *ret <= UINT8_MAX : is_rune(*ret));
}

static json_t *read_quoted(const char **p, const char *end, const char **ret_why)
{
    const char quote = *(*p)++;
    CLEANUP(buf_done) struct buf b = {0};
    uint32_t rune = 0;
    size_t count = 0;
    for (; *p < end && **p != quote; count++) {
        bool is_byte = false;
        size_t len = template_read_rune(*p, (size_t)(end - *p), &rune);
        *p += len;
        *ret_why = len == 1 && rune == RUNE_INVALID ? "a string is not UTF-8" : NULL;
        if (rune == '\\' && quote != '`' && *p < end && !read_escape(p, end, &rune, &is_byte))
            *ret_why = "unknown escape in a string";
        if (*ret_why != NULL)
            return NULL;
        if (is_byte)
            buf_add(&b, &(uint8_t){(uint8_t)rune}, 1);
        else if (quote != '`' || rune != '\r')
            template_add_rune(&b, rune);
    }
    *ret_why = *p == end                     ? "unterminated string"
               : quote == '\'' && count != 1 ? "expected one character: put text in \" or `"
                                             : NULL;
    if (*ret_why != NULL)
        return NULL;
    ++*p;
    return quote == '\'' ? json_integer(rune) : template_take_string(&b);
}

static json_t *read_number(const char **p, const char *end)
{
    CLEANUP(buf_done) struct buf b = {0};
    const bool is_negative = **p == '-';
    for (*p += **p == '-' || **p == '+'; *p < end; ++*p) {
        bool is_sign = (**p == '-' || **p == '+') && strchr("eEpP", (*p)[-1]) != NULL;
        if (!isalnum((unsigned char)**p) && **p != '.' && **p != '_' && !is_sign)
            break;
        if (**p != '_')
            buf_add(&b, *p, 1);
    }
    const char *text = buf_str(&b);
    const int prefix = text[0] == '0' ? tolower((unsigned char)text[1]) : 0;
    const int base = prefix == 'b' ? 2 : prefix == 'o' ? 8 : 0;
    if (!isdigit((unsigned char)text[0]) && text[0] != '.')
        return NULL;
    char *rest;
    errno = 0;
    if (strpbrk(text, prefix == 'x' ? ".pP" : ".eE") != NULL) {
        double x = strtod(text, &rest);
        return *rest == '\0' ? json_real(is_negative ? -x : x) : NULL;
    }
    long long v = strtoll(text + (base != 0 ? 2 : 0), &rest, base);
    return *rest == '\0' && errno == 0 ? json_integer(is_negative ? -v : v) : NULL;
}

json_t *template_read_literal(const char **p, const char *end, const char **ret_why)
{
    *ret_why = "not a number";
    return strchr("\"`'", **p) != NULL ? read_quoted(p, end, ret_why) : read_number(p, end);
}

/* ---- escapes ---- */

/* Go asks Unicode's tables. These are the controls, spaces and marks that occur in text. */
static bool is_printable(uint32_t c)
{
    return c >= ' ' && (c < 0x7f || c > 0xa0) && c != 0xad && (c < 0x2000 || c > 0x200f) &&
           (c < 0x2028 || c > 0x202f) && (c < 0x205f || c > 0x206f) && c != 0x3000 &&
           (c < 0xe000 || c > 0xf8ff) && c != 0xfeff;
}

void template_escape_html(struct buf *out, const struct buf *text)
{
    static const char special[] = "\"'&<>"; /* and its NUL */
    static const char *const entities[] = {"&#34;", "&#39;", "&amp;", "&lt;", "&gt;", "\uFFFD"};
    for (size_t i = 0; i < text->len; i++) {
        const char *at = strchr(special, (char)text->data[i]);
        if (at != NULL)
            buf_adds(out, entities[at - special]);
        else
            buf_add(out, text->data + i, 1);
    }
}

void template_escape_js(struct buf *out, const struct buf *text)
{
    uint32_t c;
    for (size_t i = 0, len = 0; i < text->len; i += len) {
        len = template_read_rune((const char *)text->data + i, text->len - i, &c);
        if (c == '\\' || c == '\'' || c == '"')
            buf_addf(out, "\\%c", (char)c);
        else if (c == '<' || c == '>' || c == '&' || c == '=' || (c != 0x7f && !is_printable(c)))
            buf_addf(out, "\\u%04X", c);
        else
            buf_add(out, text->data + i, len);
    }
}

void template_escape_query(struct buf *out, const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++) {
        const uint8_t c = text->data[i];
        if (c != 0 && c < 0x80 && (isalnum(c) || strchr("-_.~", c) != NULL))
            buf_add(out, &c, 1);
        else if (c == ' ')
            buf_adds(out, "+");
        else
            buf_addf(out, "%%%02X", c);
    }
}

void template_add_quoted(struct buf *out, const struct buf *text, char quote, bool is_ascii)
{
    uint32_t c;
    buf_add(out, &quote, 1);
    for (size_t i = 0, len = 0; i < text->len; i += len) {
        len = template_read_rune((const char *)text->data + i, text->len - i, &c);
        const char *meaning = c != 0 && c < 0x80 ? strchr(escape_meanings, (int)c) : NULL;
        if (meaning != NULL || c == (uint32_t)quote)
            buf_addf(out, "\\%c",
                     meaning != NULL ? escape_letters[meaning - escape_meanings] : quote);
        else if (len == 1 && (c == RUNE_INVALID || !is_printable(c)))
            buf_addf(out, "\\x%02x", text->data[i]);
        else if (len > 1 && (is_ascii || !is_printable(c)))
            buf_addf(out, c > 0xffff ? "\\U%08x" : "\\u%04x", c);
        else
            buf_add(out, text->data + i, len);
    }
    buf_add(out, &quote, 1);
}
