/* yaml_write.c - JSON in YAML's block style. See yaml.h. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/mem.h"
#include "common/text/yaml.h"
#include "common/utf8.h"

#define SIMPLE_KEY_BYTES_MAX                                                                       \
    1000 /* as written; a reader looks 1024 characters ahead for the colon */

/* Only what no reader of YAML 1.1 or 1.2 takes for anything but this very string. */
static bool may_be_plain(const char *s)
{
    static const char *const words[] = {"true", "false", "null", "yes", "no",
                                        "on",   "off",   "y",    "n"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasecmp(s, words[i]) == 0)
            return false;
    if (!isalpha((unsigned char)s[0]) && s[0] != '/')
        return false;
    for (; *s != '\0'; s++)
        if (!isalnum((unsigned char)*s) && strchr("_-./=@", *s) == NULL &&
            (*s != ':' || s[1] == '\0'))
            return false;
    return true;
}

/* In ASCII, so that nothing in it is a line's end to a reader or a command to a terminal. */
static void write_text(struct buf *out, const char *s)
{
    if (may_be_plain(s)) {
        buf_adds(out, s);
        return;
    }
    buf_adds(out, "\"");
    for (size_t left = strlen(s), n; left > 0; s += n, left -= n) {
        n = utf8_char(s, left);
        unsigned c = (unsigned char)s[0] & (n > 1 ? 0x7fU >> n : 0xffU);
        for (size_t i = 1; i < n; i++)
            c = c << 6 | ((unsigned char)s[i] & 0x3fU);
        if (c == '\n')
            buf_adds(out, "\\n");
        else if (c < ' ' || c > '~')
            buf_addf(out, c > 0xffff ? "\\U%08x" : "\\u%04x", c);
        else
            buf_addf(out, c == '"' || c == '\\' ? "\\%c" : "%c", (int)c);
    }
    buf_adds(out, "\"");
}

/* Up to its colon. */
static void write_key(struct buf *out, const char *key, int indent)
{
    CLEANUP(buf_done) struct buf text = {0};
    write_text(&text, key);
    if (text.len > SIMPLE_KEY_BYTES_MAX)
        buf_addf(out, "? %s\n%*s", buf_str(&text), indent, "");
    else
        buf_adds(out, buf_str(&text));
}

/* A real gets 15 digits, so that 0.1 stays 0.1, unless it takes more to be read back. */
static char *dump(const json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    if (!json_is_real(value) || strtod(text, NULL) == json_real_value(value))
        return text;
    free(text);
    return json_dumps(value, JSON_ENCODE_ANY);
}

static bool has_parts(const json_t *value)
{
    return json_object_size(value) > 0 || json_array_size(value) > 0;
}

/* The first line of `value` is begun already. */
static void write_value(struct buf *out, const json_t *value, int indent)
{
    size_t i = 0;
    const char *key;
    json_t *part;
    if (json_is_string(value)) {
        write_text(out, json_string_value(value));
        buf_adds(out, "\n");
    } else if (!has_parts(value)) {
        CLEANUP(freep) char *text = dump(value);
        buf_addf(out, "%s\n", text);
    }
    json_object_foreach((json_t *)value, key, part) {
        buf_addf(out, "%*s", i++ > 0 ? indent : 0, "");
        write_key(out, key, indent);
        buf_addf(out, has_parts(part) ? ":\n%*s" : ":%*s", has_parts(part) ? indent + 2 : 1, "");
        write_value(out, part, indent + 2);
    }
    json_array_foreach(value, i, part) {
        buf_addf(out, "%*s- ", i > 0 ? indent : 0, "");
        write_value(out, part, indent + 2);
    }
}

void yaml_write(struct buf *out, const json_t *object)
{
    write_value(out, object, 0);
}
