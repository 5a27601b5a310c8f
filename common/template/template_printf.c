/* template_printf.c - the verbs of Go's package fmt. See template_text.h. */
#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "common/template/template_ast.h"
#include "common/template/template_text.h"

#define VERBS       "bcdeEfFgGoOqstTUvxX"
#define REAL_DIGITS 17

struct verb {
    bool left, zero, plus, sharp, space;
    int width, precision; /* -1: no precision */
    char letter;
};

/* The format, and the argument that is next. */
struct reader {
    const char *p;
    json_t *const *args;
    size_t n, next;
};

void template_add_real(struct buf *b, double x)
{
    char text[32];
    int decimals = -1;
    do
        snprintf(text, sizeof(text), "%.*e", ++decimals % REAL_DIGITS, x);
    while (decimals < REAL_DIGITS - 1 && islessgreater(strtod(text, NULL), x));
    int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 6)
        buf_adds(b, text);
    else
        buf_addf(b, "%.*f", decimals > exponent ? decimals - exponent : 0, x);
}

/* ---- reading a verb ---- */

/* "[2]" chooses the next argument. */
static void read_index(struct reader *r)
{
    char *end;
    if (*r->p != '[')
        return;
    unsigned long index = strtoul(r->p + 1, &end, 10);
    r->next = *end == ']' && index > 0 && index < r->n ? index : r->n;
    r->p = end + (*end == ']');
}

/* Digits, or "*" for an argument. */
static int read_count(struct reader *r)
{
    json_int_t count = 0;
    read_index(r);
    if (*r->p == '*') {
        r->p++;
        count = r->next < r->n ? json_integer_value(r->args[r->next++]) : 0;
    } else {
        for (; isdigit((unsigned char)*r->p); r->p++)
            count = count < TEMPLATE_WIDTH_MAX ? count * 10 + (*r->p - '0') : count;
    }
    return count > TEMPLATE_WIDTH_MAX    ? TEMPLATE_WIDTH_MAX
           : count < -TEMPLATE_WIDTH_MAX ? -TEMPLATE_WIDTH_MAX
                                         : (int)count;
}

static struct verb read_verb(struct reader *r)
{
    size_t n = strspn(r->p, "-0+# ");
    struct verb v = {.left = memchr(r->p, '-', n) != NULL,
                     .zero = memchr(r->p, '0', n) != NULL,
                     .plus = memchr(r->p, '+', n) != NULL,
                     .sharp = memchr(r->p, '#', n) != NULL,
                     .space = memchr(r->p, ' ', n) != NULL,
                     .precision = -1};
    r->p += n;
    int width = read_count(r);
    v.left = v.left || width < 0;
    v.width = abs(width);
    if (*r->p == '.') {
        r->p++;
        v.precision = read_count(r);
    }
    read_index(r);
    v.letter = *r->p;
    r->p += *r->p != '\0';
    v.plus = v.plus && v.letter != 'v'; /* there it asks for the names of fields */
    v.zero = v.zero && !v.left;
    return v;
}

/* ---- one value ---- */

static void add_repeated(struct buf *b, char c, int count)
{
    for (int i = 0; i < count; i++)
        buf_add(b, &c, 1);
}

/* The bytes of its first `*runes` characters; `*runes` becomes how many it has, if fewer. */
static size_t first_runes(const struct buf *text, int *runes)
{
    size_t at = 0;
    int count = 0;
    for (uint32_t c; at < text->len && count < *runes; count++)
        at += template_read_rune((const char *)text->data + at, text->len - at, &c);
    *runes = count;
    return at;
}

/* Zeros go between the sign and the text. */
static void add_padded(struct buf *out, const struct verb *v, const char *sign,
                       const struct buf *text)
{
    int runes = v->width;
    (void)first_runes(text, &runes); /* only the count is wanted */
    int gap = v->width - runes - (int)strlen(sign);
    add_repeated(out, ' ', v->left || v->zero ? 0 : gap);
    buf_adds(out, sign);
    add_repeated(out, '0', v->zero ? gap : 0);
    buf_add(out, text->data, text->len);
    add_repeated(out, ' ', v->left ? gap : 0);
}

static const char *sign_of(const struct verb *v, bool is_negative)
{
    return is_negative ? "-" : v->plus ? "+" : v->space ? " " : "";
}

static void add_integer(struct buf *out, struct verb v, json_int_t x)
{
    CLEANUP(buf_done) struct buf text = {0};
    const char *sign = sign_of(&v, x < 0), c = v.letter;
    const unsigned base = c == 'b' ? 2 : tolower(c) == 'o' ? 8 : tolower(c) == 'x' ? 16 : 10;
    char digits[64];
    size_t first = sizeof(digits);
    for (uint64_t rest = x < 0 ? -(uint64_t)x : (uint64_t)x; rest > 0; rest /= base)
        digits[--first] = (c == 'X' ? "0123456789ABCDEF" : "0123456789abcdef")[rest % base];
    int least = v.precision >= 0 ? v.precision : v.zero ? v.width - (int)strlen(sign) : 1;
    int zeros = (least < 1 && v.precision < 0 ? 1 : least) - (int)(sizeof(digits) - first);
    if (c == 'O' || (v.sharp && base != 10 && base != 8))
        buf_addf(&text, "0%c", c == 'O' ? 'o' : c);
    add_repeated(&text, '0', v.sharp && base == 8 && zeros < 1 ? 1 : zeros);
    buf_add(&text, digits + first, sizeof(digits) - first);
    v.zero = false;
    add_padded(out, &v, sign, &text);
}

static void add_real(struct buf *out, const struct verb *v, double x)
{
    CLEANUP(buf_done) struct buf text = {0};
    int precision = v->precision >= 0 ? v->precision : 6, c = tolower(v->letter);
    double size = signbit(x) ? -x : x;
    if (c == 'e' || c == 'f' || v->precision >= 0)
        buf_addf(&text, c == 'e' ? "%.*e" : c == 'f' ? "%.*f" : "%.*g", precision, size);
    else
        template_add_real(&text, size);
    char *e = isupper((unsigned char)v->letter) ? memchr(text.data, 'e', text.len) : NULL;
    if (e != NULL)
        *e = 'E';
    add_padded(out, v, sign_of(v, signbit(x) != 0), &text);
}

static void add_hex(struct buf *b, const struct verb *v, const struct buf *text)
{
    for (size_t i = 0; i < text->len && (v->precision < 0 || i < (size_t)v->precision); i++) {
        buf_adds(b, i > 0 && v->space ? " " : "");
        if (v->sharp && (i == 0 || v->space))
            buf_addf(b, "0%c", v->letter);
        buf_addf(b, v->letter == 'x' ? "%02x" : "%02X", text->data[i]);
    }
}

static const char *type_of(const json_t *v)
{
    static const char *const names[] = {[JSON_OBJECT] = "map[string]interface {}",
                                        [JSON_ARRAY] = "[]interface {}",
                                        [JSON_STRING] = "string",
                                        [JSON_INTEGER] = "int",
                                        [JSON_REAL] = "float64",
                                        [JSON_TRUE] = "bool",
                                        [JSON_FALSE] = "bool",
                                        [JSON_NULL] = "<nil>"};
    return names[json_typeof(v)];
}

static void add_text(struct buf *out, const struct verb *v, const json_t *arg)
{
    CLEANUP(buf_wipe) struct buf plain = {0};
    CLEANUP(buf_wipe) struct buf shown = {0};
    const char c = v->letter;
    const bool is_rune = json_is_integer(arg) && strchr("cqU", c) != NULL;
    const json_int_t rune = json_integer_value(arg);
    if (c == 'T')
        buf_adds(&plain, type_of(arg));
    else if (is_rune && c == 'U')
        buf_addf(&plain, "U+%04llX", (unsigned long long)rune);
    else if (is_rune)
        template_add_rune(&plain, rune >= 0 && rune <= UINT32_MAX ? (uint32_t)rune : RUNE_INVALID);
    else
        template_add_text(&plain, arg);
    const char *text = buf_str(&plain);
    struct buf cut = plain; /* borrows */
    int runes = v->precision;
    if (runes >= 0 && !is_rune && !json_is_boolean(arg))
        cut.len = first_runes(&plain, &runes);
    if (c == 'x' || c == 'X')
        add_hex(&shown, v, &plain);
    else if (c == 'q' && v->sharp && !is_rune && strpbrk(text, "`\n\r") == NULL)
        buf_addf(&shown, "`%.*s`", (int)cut.len, text);
    else if (c == 'q' || (c == 'v' && v->sharp && json_is_string(arg)))
        template_add_quoted(&shown, &cut, is_rune ? '\'' : '"', v->plus);
    else
        buf_add(&shown, cut.data, cut.len);
    add_padded(out, v, "", &shown);
}

static void add_value(struct buf *out, const struct verb *v, const json_t *arg)
{
    const char c = v->letter;
    if (json_is_integer(arg) && strchr("bdoOvxX", c) != NULL) {
        add_integer(out, *v, json_integer_value(arg));
    } else if (json_is_number(arg) && strchr("eEfFgGv", c) != NULL) {
        add_real(out, v, json_number_value(arg));
    } else if (json_is_array(arg) && c != 'T') { /* the verb applies to each item */
        buf_adds(out, "[");
        for (size_t i = 0; i < json_array_size(arg) && out->len <= TEMPLATE_RESULT_MAX; i++) {
            buf_adds(out, i > 0 ? " " : "");
            add_value(out, v, json_array_get(arg, i));
        }
        buf_adds(out, "]");
    } else {
        add_text(out, v, arg);
    }
}

json_t *template_printf(json_t *const *args, size_t n, struct err *e)
{
    struct reader r = {.p = json_string_value(args[0]), .args = args, .n = n, .next = 1};
    const char *wrong = r.p == NULL ? "expects a format first" : NULL;
    struct buf b = {0};
    size_t read_bytes = 0; /* an index lets each verb read the same large argument */
    while (wrong == NULL && *r.p != '\0') {
        if (*r.p++ != '%') {
            buf_add(&b, r.p - 1, 1);
            continue;
        }
        const struct verb v = read_verb(&r);
        if (v.letter == '%') {
            buf_adds(&b, "%");
        } else if (v.letter == '\0' || strchr(VERBS, v.letter) == NULL) {
            wrong = "has an unknown verb: write %% for a percent sign";
        } else if (r.next >= n) {
            wrong = "has more verbs than arguments";
        } else {
            read_bytes += template_size_of(args[r.next]);
            add_value(&b, &v, args[r.next++]);
        }
        if (b.len > TEMPLATE_RESULT_MAX || read_bytes > TEMPLATE_RESULT_MAX)
            wrong = "processes more than 8 MiB";
    }
    json_t *result = template_take_string(&b);
    if (wrong == NULL)
        return result;
    json_decref(result);
    (void)err_set(e, ERR_INVALID, "template: printf %s", wrong);
    return NULL;
}
