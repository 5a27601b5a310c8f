/* json_write.c - see json_write.h. */
#include "manager/api/json/json_write.h"

#include <inttypes.h>
#include <string.h>

#include "common/clock.h"
#include "common/id.h"

void jw_done(struct json_writer *w)
{
    buf_done(&w->out);
    w->comma = false;
}

static void value_begins(struct json_writer *w)
{
    if (w->comma)
        buf_add(&w->out, ",", 1);
    w->comma = true;
}

void jw_begin(struct json_writer *w, char bracket)
{
    value_begins(w);
    buf_add(&w->out, &bracket, 1);
    w->comma = false;
}

void jw_end(struct json_writer *w, char bracket)
{
    buf_add(&w->out, &bracket, 1);
    w->comma = true;
}

static void add_escaped(struct buf *out, unsigned char c)
{
    switch (c) {
    case '"':
    case '\\':
        buf_addf(out, "\\%c", c);
        return;
    case '\n':
        buf_adds(out, "\\n");
        return;
    case '\r':
        buf_adds(out, "\\r");
        return;
    case '\t':
        buf_adds(out, "\\t");
        return;
    default:
        buf_addf(out, "\\u%04x", c);
    }
}

/* How many bytes of well-formed UTF-8 (RFC 3629) begin at s; 0 for a byte that begins none. What
 * agents report may be anything. */
static size_t utf8_length(const unsigned char *s)
{
    if (s[0] < 0x80)
        return 1;
    size_t n = s[0] >= 0xf0 ? 4 : s[0] >= 0xe0 ? 3 : 2;
    if (s[0] < 0xc2 || s[0] > 0xf4)
        return 0;
    for (size_t i = 1; i < n; i++)
        if ((s[i] & 0xc0) != 0x80)
            return 0;
    bool is_overlong = (s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xf0 && s[1] < 0x90);
    bool is_surrogate = s[0] == 0xed && s[1] > 0x9f;
    bool is_beyond = s[0] == 0xf4 && s[1] > 0x8f;
    return is_overlong || is_surrogate || is_beyond ? 0 : n;
}

static void add_quoted(struct buf *out, const char *text)
{
    const unsigned char *s = (const unsigned char *)text;
    buf_add(out, "\"", 1);
    while (*s != '\0') {
        size_t plain = 0;
        while (s[plain] >= 0x20 && s[plain] < 0x7f && s[plain] != '"' && s[plain] != '\\')
            plain++;
        buf_add(out, s, plain);
        s += plain;
        if (*s == '\0')
            break;
        size_t n = utf8_length(s);
        if (n > 1)
            buf_add(out, s, n);
        else if (n == 1)
            add_escaped(out, *s);
        else
            buf_adds(out, "\xef\xbf\xbd"); /* U+FFFD, as Go does */
        s += n == 0 ? 1 : n;
    }
    buf_add(out, "\"", 1);
}

void jw_key(struct json_writer *w, const char *key)
{
    value_begins(w);
    add_quoted(&w->out, key);
    buf_add(&w->out, ":", 1);
    w->comma = false;
}

void jw_string(struct json_writer *w, const char *s)
{
    value_begins(w);
    add_quoted(&w->out, s);
}

void jw_raw(struct json_writer *w, const char *json)
{
    value_begins(w);
    buf_adds(&w->out, json);
}

void jw_time(struct json_writer *w, int64_t ns)
{
    jw_string(w, time_rfc3339(ns).s);
}

void jw_key_string(struct json_writer *w, const char *key, const char *s)
{
    jw_key(w, key);
    jw_string(w, s);
}

void jw_key_int(struct json_writer *w, const char *key, int64_t v)
{
    jw_key(w, key);
    value_begins(w);
    buf_addf(&w->out, "%" PRId64, v);
}

void jw_key_uint(struct json_writer *w, const char *key, uint64_t v)
{
    jw_key(w, key);
    value_begins(w);
    buf_addf(&w->out, "%" PRIu64, v);
}

void jw_key_bool(struct json_writer *w, const char *key, bool v)
{
    jw_key_raw(w, key, v ? "true" : "false");
}

void jw_key_time(struct json_writer *w, const char *key, int64_t ns)
{
    jw_key(w, key);
    jw_time(w, ns);
}

void jw_key_time_or_null(struct json_writer *w, const char *key, int64_t ns)
{
    if (ns != 0)
        jw_key_time(w, key, ns);
    else
        jw_key_raw(w, key, "null");
}

void jw_key_raw(struct json_writer *w, const char *key, const char *json)
{
    jw_key(w, key);
    jw_raw(w, json);
}

void jw_key_object(struct json_writer *w, const char *key)
{
    jw_key(w, key);
    jw_begin(w, '{');
}

void jw_key_array(struct json_writer *w, const char *key)
{
    jw_key(w, key);
    jw_begin(w, '[');
}

void jw_key_values(struct json_writer *w, const char *key, KeyValue *const *v, size_t n)
{
    jw_key_object(w, key);
    for (size_t i = 0; i < n; i++)
        jw_key_string(w, v[i]->key, v[i]->value);
    jw_end(w, '}');
}

void jw_key_strings(struct json_writer *w, const char *key, char *const *v, size_t n)
{
    jw_key_array(w, key);
    for (size_t i = 0; i < n; i++)
        jw_string(w, v[i]);
    jw_end(w, ']');
}

void jw_opt_string(struct json_writer *w, const char *key, const char *s)
{
    if (s[0] != '\0')
        jw_key_string(w, key, s);
}

void jw_opt_int(struct json_writer *w, const char *key, int64_t v)
{
    if (v != 0)
        jw_key_int(w, key, v);
}

void jw_opt_true(struct json_writer *w, const char *key, bool v)
{
    if (v)
        jw_key_bool(w, key, true);
}

void jw_opt_values(struct json_writer *w, const char *key, KeyValue *const *v, size_t n)
{
    if (n > 0)
        jw_key_values(w, key, v, n);
}

void jw_meta(struct json_writer *w, ProtobufCBinaryData id, uint64_t version, int64_t created_ns,
             int64_t updated_ns)
{
    struct id parsed = {0};
    (void)id_from_bytes(id.data, id.len, &parsed); /* an odd one is shown as none */
    jw_key_string(w, "ID", id_text(parsed).s);
    jw_key_object(w, "Version");
    jw_key_uint(w, "Index", version);
    jw_end(w, '}');
    jw_key_time(w, "CreatedAt", created_ns);
    jw_key_time(w, "UpdatedAt", updated_ns);
}

char *jw_text(struct json_writer *w)
{
    w->comma = false;
    return buf_steal_str(&w->out);
}

const char *jw_word(const char *const words[], size_t n, unsigned value)
{
    return value < n && words[value] != NULL ? words[value] : "unknown";
}
