/* template_func.c - the functions that templates call, one table. See template.h. */
#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/template/template_ast.h"

#define PRINTF_WIDTH_MAX 1024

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
        buf_addf(b, "%.17g", json_real_value(v));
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

/* It may be of a secret. */
static json_t *take_string(char *s)
{
    json_t *v = json_string(s);
    mem_wipe(s, strlen(s));
    free(s);
    return v != NULL ? v : json_string(""); /* cut in the middle of a character */
}

static json_t *wrong(struct err *e, const char *what)
{
    (void)err_set(e, ERR_INVALID, "template: %s", what);
    return NULL;
}

static json_t *call_json(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return take_string(json_dumps(args[0], JSON_COMPACT | JSON_ENCODE_ANY));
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
    return take_string(buf_steal_str(&b));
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
    return take_string(buf_steal_str(&b));
}

struct verb_spec {
    bool left, zero;
    int width, precision; /* -1: none */
    char verb;
};

static const char *read_number(const char *p, int *ret)
{
    for (*ret = 0; isdigit((unsigned char)*p); p++)
        *ret = *ret < PRINTF_WIDTH_MAX ? *ret * 10 + (*p - '0') : PRINTF_WIDTH_MAX;
    return p;
}

static const char *read_verb(const char *p, struct verb_spec *v)
{
    *v = (struct verb_spec){.precision = -1};
    for (; *p == '-' || *p == '0' || *p == '+' || *p == '#' || *p == ' '; p++) {
        v->left = v->left || *p == '-';
        v->zero = v->zero || *p == '0';
    }
    p = read_number(p, &v->width);
    if (*p == '.')
        p = read_number(p + 1, &v->precision);
    v->verb = *p;
    return *p != '\0' ? p + 1 : p;
}

static char *format_verb(const struct verb_spec *v, const json_t *arg)
{
    if (v->verb == 'd' && json_is_integer(arg))
        return xasprintf("%" JSON_INTEGER_FORMAT, json_integer_value(arg));
    if (v->verb == 'x' && json_is_integer(arg))
        return xasprintf("%llx", (unsigned long long)json_integer_value(arg));
    if (v->verb == 'f' && json_is_number(arg))
        return xasprintf("%.*f", v->precision >= 0 ? v->precision : 6, json_number_value(arg));
    CLEANUP(freep) char *text = text_of(arg);
    if (v->verb == 'q') {
        CLEANUP(json_decrefp) json_t *s = json_string(text);
        return json_dumps(s, JSON_ENCODE_ANY);
    }
    if (v->verb == 's' && v->precision >= 0)
        return xstrndup(text, (size_t)v->precision);
    return STEAL(text);
}

static json_t *call_printf(json_t *const *args, size_t n, struct err *e)
{
    if (!json_is_string(args[0]))
        return wrong(e, "printf expects a format first");
    struct buf b = {0};
    size_t next = 1;
    for (const char *p = json_string_value(args[0]); *p != '\0';) {
        struct verb_spec v;
        if (*p != '%') {
            buf_add(&b, p++, 1);
            continue;
        }
        p = read_verb(p + 1, &v);
        if (v.verb == '%') {
            buf_adds(&b, "%");
            continue;
        }
        if (v.verb == '\0' || strchr("sdvqxft", v.verb) == NULL || next >= n) {
            buf_done(&b);
            return wrong(e, v.verb != '\0' && next >= n
                                ? "printf has more verbs than arguments"
                                : "printf supports %s %d %v %q %x %f and %t");
        }
        CLEANUP(freep) char *text = format_verb(&v, args[next++]);
        if (v.zero && !v.left && v.verb != 's' && strlen(text) < (size_t)v.width)
            for (size_t i = strlen(text); i < (size_t)v.width; i++)
                buf_adds(&b, "0");
        buf_addf(&b, "%*s",
                 v.zero && !v.left && v.verb != 's' ? 0
                 : v.left                           ? -v.width
                                                    : v.width,
                 text);
    }
    return take_string(buf_steal_str(&b));
}

static json_t *map_chars(const json_t *v, int (*fn)(int))
{
    char *s = text_of(v);
    for (char *p = s; *p != '\0'; p++)
        if ((*p & 0x80) == 0)
            *p = (char)fn((unsigned char)*p);
    return take_string(s);
}

static json_t *call_upper(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return map_chars(args[0], toupper);
}

static json_t *call_lower(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    return map_chars(args[0], tolower);
}

static json_t *call_title(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    (void)e;
    char *s = text_of(args[0]);
    for (char *p = s; *p != '\0'; p++)
        if (p == s || isspace((unsigned char)p[-1]))
            *p = (char)toupper((unsigned char)*p);
    return take_string(s);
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
    for (size_t i = 0; i < count; i++) {
        buf_adds(&b, i > 0 ? gap : "");
        template_add_text(&b, is_list ? json_array_get(args[0], i) : args[i + 1]);
    }
    return take_string(buf_steal_str(&b));
}

static json_t *call_split(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    if (!json_is_string(args[0]) || !json_is_string(args[1]) || json_string_length(args[1]) == 0)
        return wrong(e, "split expects a string and a separator");
    const char *gap = json_string_value(args[1]);
    json_t *parts = json_array();
    const char *p = json_string_value(args[0]);
    for (const char *hit; (hit = strstr(p, gap)) != NULL; p = hit + strlen(gap))
        json_array_append_new(parts, json_stringn(p, (size_t)(hit - p)));
    json_array_append_new(parts, json_string(p));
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
    return json_stringn(s, (size_t)(p - s));
}

static json_t *call_pad(json_t *const *args, size_t n, struct err *e)
{
    (void)n;
    if (!json_is_integer(args[1]) || !json_is_integer(args[2]) || json_integer_value(args[1]) < 0 ||
        json_integer_value(args[2]) < 0 || json_integer_value(args[1]) > PRINTF_WIDTH_MAX ||
        json_integer_value(args[2]) > PRINTF_WIDTH_MAX)
        return wrong(e, "pad expects a string and two small numbers");
    CLEANUP(freep) char *s = text_of(args[0]);
    if (s[0] == '\0') /* as in Docker */
        return json_string("");
    return take_string(xasprintf("%*s%s%*s", (int)json_integer_value(args[1]), "", s,
                                 (int)json_integer_value(args[2]), ""));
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

static json_t *call_and(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    for (size_t i = 0; i + 1 < n; i++)
        if (!template_truth(args[i]))
            return json_incref(args[i]);
    return json_incref(args[n - 1]);
}

static json_t *call_or(json_t *const *args, size_t n, struct err *e)
{
    (void)e;
    for (size_t i = 0; i + 1 < n; i++)
        if (template_truth(args[i]))
            return json_incref(args[i]);
    return json_incref(args[n - 1]);
}

#define MANY 16

static const struct template_function functions[] = {
    /* clang-format off */
    {"json",     1, 1,    call_json},
    {"index",    1, MANY, call_index},
    {"len",      1, 1,    call_len},
    {"print",    0, MANY, call_print},
    {"println",  0, MANY, call_println},
    {"printf",   1, MANY, call_printf},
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
    {"and",      1, MANY, call_and},
    {"or",       1, MANY, call_or},
    /* clang-format on */
};

const struct template_function *template_function_find(const char *name, size_t len)
{
    for (size_t i = 0; i < ARRAY_SIZE(functions); i++)
        if (strlen(functions[i].name) == len && strncmp(functions[i].name, name, len) == 0)
            return &functions[i];
    return NULL;
}
