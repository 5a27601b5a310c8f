/* template_func.c - the functions that templates call, one table. See template.h. */
#include <ctype.h>
#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <wctype.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/template/template_ast.h"
#include "common/template/template_text.h"

#define ITEM_BYTES 32 /* what an item of a list or object counts as */

size_t template_size_of(const json_t *v)
{
    return 1 + json_string_length(v) + ITEM_BYTES * (json_array_size(v) + json_object_size(v));
}

bool template_truth(const json_t *v)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT:
        return json_object_size(v) > 0;
    case JSON_ARRAY:
        return json_array_size(v) > 0;
    case JSON_STRING:
        return json_string_length(v) > 0;
    case JSON_INTEGER:
        return json_integer_value(v) != 0;
    case JSON_REAL:
        return fpclassify(json_real_value(v)) != FP_ZERO;
    case JSON_TRUE:
        return true;
    case JSON_FALSE:
    case JSON_NULL:
        break;
    }
    return 0;
}

void template_add_text(struct buf *b, const json_t *v)
{
    CLEANUP(json_decrefp) json_t *sorted = NULL;
    const char *key, *gap = "";
    size_t i;
    json_t *item;
    switch (json_typeof(v)) {
    case JSON_OBJECT: { /* map[a:1 b:2], sorted */
        CLEANUP(freep) char *text = json_dumps(v, JSON_SORT_KEYS);
        sorted = json_loads(text, 0, NULL);
        buf_adds(b, "map[");
        json_object_foreach(sorted, key, item) {
            buf_addf(b, "%s%s:", gap, key);
            template_add_text(b, item);
            gap = " ";
        }
        buf_adds(b, "]");
        return;
    }
    case JSON_ARRAY:
        buf_adds(b, "[");
        json_array_foreach((json_t *)v, i, item) {
            buf_adds(b, i > 0 ? " " : "");
            template_add_text(b, item);
        }
        buf_adds(b, "]");
        return;
    case JSON_STRING:
        buf_add(b, json_string_value(v), json_string_length(v));
        return;
    case JSON_INTEGER:
        buf_addf(b, "%" JSON_INTEGER_FORMAT, json_integer_value(v));
        return;
    case JSON_REAL:
        template_add_real(b, json_real_value(v));
        return;
    case JSON_TRUE:
        buf_adds(b, "true");
        return;
    case JSON_FALSE:
        buf_adds(b, "false");
        return;
    case JSON_NULL:
        buf_adds(b, "<no value>");
    }
}

/* The caller's. */
static char *text_of(const json_t *v)
{
    struct buf b = {0};
    template_add_text(&b, v);
    return buf_steal_str(&b);
}

static json_t *wrong(struct err *e, const char *what)
{
    (void)err_set(e, ERR_INVALID, "template: %s", what);
    return NULL;
}

static json_t *call_json(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    char *text = json_dumps(args[0], JSON_COMPACT | JSON_ENCODE_ANY);
    if (text == NULL)
        return wrong(e, "json expects text that is valid UTF-8");
    return template_take_string(
        &(struct buf){.data = (uint8_t *)text, .len = strlen(text), .cap = strlen(text) + 1});
}

static json_t *call_index(json_t *const *args, size_t n, struct err *e)
{
    json_t *at = args[0];
    for (size_t i = 1; i < n; i++) {
        if (json_is_object(at) && json_is_string(args[i]))
            at = json_object_get(at, json_string_value(args[i]));
        else if (json_is_array(at) && json_is_integer(args[i])) {
            json_int_t k = json_integer_value(args[i]);
            if (k < 0 || (size_t)k >= json_array_size(at))
                return wrong(e, "index out of range");
            at = json_array_get(at, (size_t)k);
        } else if (json_is_string(at) && json_is_integer(args[i]) && i == n - 1) {
            size_t k = (size_t)json_integer_value(args[i]);
            return k < json_string_length(at)
                       ? json_integer((unsigned char)json_string_value(at)[k])
                       : wrong(e, "index out of range");
        } else if (!json_is_null(at)) {
            return wrong(e, "index expects an object and a string, or a list and a number");
        }
        if (at == NULL || json_is_null(at))
            return json_string(""); /* Go's zero value of a string map */
    }
    return json_incref(at);
}

static json_t *call_len(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    if (json_is_string(args[0]))
        return json_integer((json_int_t)json_string_length(args[0]));
    if (json_is_array(args[0]) || json_is_object(args[0]) || json_is_null(args[0]))
        return json_integer((json_int_t)(json_array_size(args[0]) + json_object_size(args[0])));
    return wrong(e, "len expects a string, a list or an object");
}

static json_t *call_print(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    struct buf b = {0};
    for (size_t i = 0; i < n; i++) /* fmt.Print: a space between two that are no strings */
    {
        if (i > 0 && !json_is_string(args[i]) && !json_is_string(args[i - 1]))
            buf_adds(&b, " ");
        template_add_text(&b, args[i]);
    }
    return template_take_string(&b);
}

static json_t *call_println(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    struct buf b = {0};
    for (size_t i = 0; i < n; i++) {
        buf_adds(&b, i > 0 ? " " : "");
        template_add_text(&b, args[i]);
    }
    buf_adds(&b, "\n");
    return template_take_string(&b);
}

/* They take their arguments as print does. */
static json_t *escape(json_t *const *args, size_t n, void (*how)(struct buf *, const struct buf *))
{
    CLEANUP(json_decrefp) json_t *text = call_print(args, n, NULL);
    struct buf b = {0};
    how(&b,
        &(struct buf){.data = (uint8_t *)json_string_value(text), .len = json_string_length(text)});
    return template_take_string(&b);
}

static json_t *call_html(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    return escape(args, n, template_escape_html);
}

static json_t *call_js(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    return escape(args, n, template_escape_js);
}

static json_t *call_urlquery(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    return escape(args, n, template_escape_query);
}

/* slice X, slice X 1, slice X 1 2; of a list also with a third index, the capacity. */
static json_t *call_slice(json_t *const *args, size_t n, struct err *e)
{
    const bool is_string = json_is_string(args[0]);
    if (is_string ? n == 4 : !json_is_array(args[0]) && !json_is_null(args[0]))
        return wrong(e, "slice expects a string and up to two indexes, or a list and up to three");
    const size_t len = json_string_length(args[0]) + json_array_size(args[0]);
    size_t at[] = {0, len, len};
    for (size_t i = 1; i < n; i++)
        at[i - 1] = json_is_integer(args[i]) ? (size_t)json_integer_value(args[i]) : SIZE_MAX;
    if (at[0] > at[1] || at[1] > at[2] || at[2] > len)
        return wrong(e, "slice index out of range");
    if (is_string)
        return json_stringn_nocheck(json_string_value(args[0]) + at[0], at[1] - at[0]);
    json_t *part = json_array();
    for (size_t i = at[0]; i < at[1]; i++)
        json_array_append(part, json_array_get(args[0], i));
    return part;
}

/* A template that names it in a branch that is never taken is valid. */
static json_t *call_call(json_t *const *args, size_t n, struct err *e)
{
    (void)args;
    (void)n;
    return wrong(e, "call expects a function, and no field is one");
}

enum letter_case { CASE_LOWER, CASE_UPPER, CASE_TITLE };

/* Without the locale only ASCII changes. */
static json_t *change_case(const json_t *v, enum letter_case to)
{
    CLEANUP(json_decrefp) json_t *text = call_print((json_t *[]){(json_t *)v}, 1, NULL);
    locale_t locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    locale = locale != (locale_t)0 ? locale : newlocale(LC_CTYPE_MASK, "C", (locale_t)0);
    struct buf b = {0};
    bool is_in_word = false;
    for (size_t i = 0, len = json_string_length(text); i < len;) {
        uint32_t c;
        i += template_read_rune(json_string_value(text) + i, len - i, &c);
        template_add_rune(&b, to == CASE_LOWER                  ? towlower_l(c, locale)
                              : to == CASE_UPPER || !is_in_word ? towupper_l(c, locale)
                                                                : c);
        is_in_word = c == '_' || c >= 0x80 || isalnum((int)c);
    }
    freelocale(locale);
    return template_take_string(&b);
}

static json_t *call_upper(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return change_case(args[0], CASE_UPPER);
}

static json_t *call_lower(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return change_case(args[0], CASE_LOWER);
}

static json_t *call_title(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return change_case(args[0], CASE_TITLE);
}

/* join LIST GAP is docker's, behind --format; join GAP TEXT... that of services. */
static json_t *call_join(json_t *const *args, size_t n, struct err *e)
{
    struct buf b = {0};
    bool is_list = json_is_array(args[0]) || json_is_null(args[0]);
    if (is_list ? n != 2 : !json_is_string(args[0]))
        return wrong(e, "join expects a list and a separator, or a separator and strings");
    CLEANUP(freep) char *gap = text_of(args[is_list ? 1 : 0]);
    size_t count = is_list ? json_array_size(args[0]) : n - 1;
    if (count * strlen(gap) > TEMPLATE_RESULT_MAX)
        return wrong(e, "join processes more than 8 MiB");
    for (size_t i = 0; i < count; i++) {
        buf_adds(&b, i > 0 ? gap : "");
        template_add_text(&b, is_list ? json_array_get(args[0], i) : args[i + 1]);
    }
    return template_take_string(&b);
}

static json_t *call_split(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    const char *gap = json_string_value(args[1]);
    if (!json_is_string(args[0]) || gap == NULL || gap[0] == '\0')
        return wrong(e, "split expects a string and a separator");
    json_t *parts = json_array();
    const char *p = json_string_value(args[0]);
    for (const char *hit; (hit = strstr(p, gap)) != NULL; p = hit + strlen(gap))
        json_array_append_new(parts, json_stringn_nocheck(p, (size_t)(hit - p)));
    json_array_append_new(parts, json_string_nocheck(p));
    return parts;
}

/* Cuts at characters, not bytes. */
static json_t *call_truncate(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    if (!json_is_integer(args[1]) || json_integer_value(args[1]) < 0)
        return wrong(e, "truncate expects a string and a length");
    CLEANUP(freep) char *s = text_of(args[0]);
    json_int_t left = json_integer_value(args[1]);
    char *p = s;
    while (*p != '\0' && left-- > 0)
        do
            p++;
        while ((*p & 0xc0) == 0x80);
    return json_stringn_nocheck(s, (size_t)(p - s));
}

static json_t *call_pad(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    if (!json_is_integer(args[1]) || !json_is_integer(args[2]) || json_integer_value(args[1]) < 0 ||
        json_integer_value(args[2]) < 0 || json_integer_value(args[1]) > TEMPLATE_WIDTH_MAX ||
        json_integer_value(args[2]) > TEMPLATE_WIDTH_MAX)
        return wrong(e, "pad expects a string and two small numbers");
    CLEANUP(freep) char *s = text_of(args[0]);
    if (s[0] == '\0') /* as in Docker */
        return json_string("");
    struct buf b = {0};
    buf_addf(&b, "%*s%s%*s", (int)json_integer_value(args[1]), "", s,
             (int)json_integer_value(args[2]), "");
    return template_take_string(&b);
}

/* <0, 0, >0; *ret_ok is false where there is no order. */
static int compare(const json_t *a, const json_t *b, bool *ret_ok)
{
    *ret_ok = true;
    if (json_is_number(a) && json_is_number(b)) {
        double x = json_number_value(a), y = json_number_value(b);
        return x < y ? -1 : x > y;
    }
    if (json_is_string(a) && json_is_string(b))
        return strcmp(json_string_value(a), json_string_value(b));
    *ret_ok = false;
    return 0;
}

static json_t *call_eq(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    for (size_t i = 1; i < n; i++)
        if (json_equal(args[0], args[i]))
            return json_true();
    return json_false();
}

static json_t *call_ne(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return json_boolean(!json_equal(args[0], args[1]));
}

#define ORDER(name, op)                                                                            \
    static json_t *call_##name(json_t *const *args, size_t n, struct err *e)                       \
    {                                                                                              \
        (void)n;                                                                                   \
        bool ok;                                                                                   \
        int order = compare(args[0], args[1], &ok);                                                \
        return ok ? json_boolean(order op 0)                                                       \
                  : wrong(e, #name " expects two numbers or two strings");                         \
    }
ORDER(lt, <)
ORDER(le, <=)
ORDER(gt, >)
ORDER(ge, >=)

static json_t *call_not(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return json_boolean(!template_truth(args[0]));
}

/* and, or: template.c has evaluated the arguments only up to the one that decides. */
static json_t *call_last(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    return json_incref(args[n - 1]);
}

#define MANY 1024

static const struct template_function functions[] = {
    /* clang-format off */
    {"json",     1, 1,    call_json},
    {"index",    1, MANY, call_index},
    {"len",      1, 1,    call_len},
    {"print",    0, MANY, call_print},
    {"println",  0, MANY, call_println},
    {"printf",   1, MANY, template_printf},
    {"html",     0, MANY, call_html},
    {"js",       0, MANY, call_js},
    {"urlquery", 0, MANY, call_urlquery},
    {"slice",    1, 4,    call_slice},
    {"call",     1, MANY, call_call},
    {"upper",    1, 1,    call_upper},
    {"lower",    1, 1,    call_lower},
    {"title",    1, 1,    call_title},
    {"join",     1, MANY, call_join},
    {"split",    2, 2,    call_split},
    {"truncate", 2, 2,    call_truncate},
    {"pad",      3, 3,    call_pad},
    {"eq",       2, MANY, call_eq},
    {"ne",       2, 2,    call_ne},
    {"lt",       2, 2,    call_lt},
    {"le",       2, 2,    call_le},
    {"gt",       2, 2,    call_gt},
    {"ge",       2, 2,    call_ge},
    {"not",      1, 1,    call_not},
    {"and",      1, MANY, call_last},
    {"or",       1, MANY, call_last},
    /* clang-format on */
};

const struct template_function *template_function_find(const char *name, size_t len)
{
    for (size_t i = 0; i < ARRAY_SIZE(functions); i++)
        if (strlen(functions[i].name) == len && strncmp(functions[i].name, name, len) == 0)
            return &functions[i];
    return NULL;
}
