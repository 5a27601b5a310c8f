/* changes.c - see changes.h. Follows Docker's builder where it can be seen from outside: lists in
 * JSON or shell form, KEY=value pairs with quotes. */
#include "agent/image/changes.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "agent/image/words.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"
#include "common/text/units.h"

#define INSTRUCTION_CHARS_MAX 65536
#define EXPANDED_BYTES_MAX    (256u << 10) /* of one instruction */

/* ["a","b"] as it stands, or NULL if the text is no JSON array of strings. */
static json_t *json_form(const char *text)
{
    json_t *j = text[0] == '[' ? json_parse(text, strlen(text), NULL) : NULL;
    bool ok = json_is_array(j);
    for (size_t i = 0; ok && i < json_array_size(j); i++)
        ok = json_is_string(json_array_get(j, i));
    if (ok)
        return j;
    json_decref(j);
    return NULL;
}

static int set_command(json_t *run, const char *key, const char *args, struct err *e)
{
    json_t *list = json_form(args);
    (void)e;
    if (list == NULL)
        list = json_pack("[s, s, s]", "/bin/sh", "-c", args);
    json_object_set_new(run, key, list);
    return 0;
}

static char *expand(const json_t *run, const char *text, struct err *e)
{
    return words_expand(text, json_object_get(run, "Env"), e);
}

static int set_text(json_t *run, const char *key, const char *args, struct err *e)
{
    if (strpbrk(args, " \t") != NULL)
        return err_set(e, ERR_INVALID, "%s requires exactly one argument", key);
    CLEANUP(freep) char *text = expand(run, args, e);
    if (text == NULL)
        return e->code;
    json_object_set_new(run, key, json_string(text));
    return 0;
}

/* A relative directory is below the one before. */
static int set_directory(json_t *run, const char *key, const char *args, struct err *e)
{
    const char *before = json_string_value(json_object_get(run, key));
    CLEANUP(freep) char *text = expand(run, args, e);
    if (text == NULL)
        return e->code;
    CLEANUP(freep)
    char *joined = xasprintf("/%s/%s", text[0] != '/' && before != NULL ? before : "", text);
    CLEANUP(freep) char *clean = path_clean(joined);
    json_object_set_new(run, key, json_string(clean));
    return 0;
}

static json_t *member(json_t *run, const char *key, json_t *if_absent)
{
    json_t *j = json_object_get(run, key);
    if (j != NULL && json_typeof(j) == json_typeof(if_absent)) {
        json_decref(if_absent);
        return j;
    }
    json_object_set_new(run, key, if_absent);
    return if_absent;
}

/* Replaces NAME=... in the list or adds to it. */
static void set_env(json_t *list, const char *pair)
{
    size_t name = strcspn(pair, "=") + 1;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *old = json_string_value(json_array_get(list, i));
        if (old != NULL && strncmp(old, pair, name) == 0) {
            json_array_set_new(list, i, json_string(pair));
            return;
        }
    }
    json_array_append_new(list, json_string(pair));
}

static void set_pair(json_t *run, const char *key, const char *name, const char *value)
{
    if (strcmp(key, "Labels") == 0) {
        json_object_set_new(member(run, key, json_object()), name, json_string(value));
        return;
    }
    CLEANUP(freep) char *pair = xasprintf("%s=%s", name, value);
    set_env(member(run, key, json_array()), pair);
}

/* The name is the first `name_len` bytes of `text`. Adds what the pair takes to *bytes. */
static int expand_pair(json_t *run, const char *key, const json_t *env, const char *text,
                       size_t name_len, const char *value, size_t *bytes, struct err *e)
{
    CLEANUP(freep) char *written = xstrndup(text, name_len);
    CLEANUP(freep) char *name = words_expand(written, env, e);
    CLEANUP(freep) char *expanded = name != NULL ? words_expand(value, env, e) : NULL;
    if (expanded == NULL)
        return e->code;
    if (name[0] == '\0')
        return err_set(e, ERR_INVALID, "%s names can not be blank", key);
    *bytes += strlen(name) + strlen(expanded);
    if (*bytes > EXPANDED_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "%s: more than %u bytes", key, EXPANDED_BYTES_MAX);
    set_pair(run, key, name, expanded);
    return 0;
}

/* KEY=value KEY2="a b", or the old form KEY the whole rest. */
static int set_pairs(json_t *run, const char *key, const char *args, struct err *e)
{
    CLEANUP(json_decrefp) json_t *env = json_copy(json_object_get(run, "Env"));
    const char *rest = args;
    size_t bytes = 0;
    CLEANUP(freep) char *first = words_next(&rest);
    if (first != NULL && strchr(first, '=') == NULL) {
        rest += strspn(rest, " \t");
        if (*rest == '\0')
            return err_set(e, ERR_INVALID, "%s must have two arguments", key);
        return expand_pair(run, key, env, first, strlen(first), rest, &bytes, e);
    }
    for (;;) {
        CLEANUP(freep) char *word = words_next(&args);
        if (word == NULL)
            return 0;
        size_t n = strcspn(word, "=");
        if (word[n] != '=')
            return err_set(e, ERR_INVALID, "Syntax error - can't find = in \"%.60s\"", word);
        if (expand_pair(run, key, env, word, n, word + n + 1, &bytes, e) < 0)
            return e->code;
    }
}

static bool port_ok(const char *s)
{
    size_t n = strspn(s, "0123456789");
    if (s[n] == '-')
        n += 1 + strspn(s + n + 1, "0123456789");
    return n > 0 && isdigit((unsigned char)s[0]) &&
           (strcmp(s + n, "/tcp") == 0 || strcmp(s + n, "/udp") == 0 ||
            strcmp(s + n, "/sctp") == 0);
}

/* A variable may hold several ports. */
static int set_ports(json_t *run, const char *key, const char *args, struct err *e)
{
    CLEANUP(freep) char *text = expand(run, args, e);
    if (text == NULL)
        return e->code;
    for (const char *rest = text;;) {
        CLEANUP(freep) char *word = words_next(&rest);
        if (word == NULL)
            return 0;
        CLEANUP(freep)
        char *name = xasprintf("%s%s", word, strchr(word, '/') == NULL ? "/tcp" : "");
        for (char *c = name; *c != '\0'; c++)
            *c = (char)tolower((unsigned char)*c);
        if (!port_ok(name))
            return err_set(e, ERR_INVALID, "%s: bad argument \"%.60s\"", key, word);
        json_object_set_new(member(run, key, json_object()), name, json_object());
    }
}

static json_t *written_words(const char *args)
{
    json_t *list = json_array();
    for (char *word; (word = words_next(&args)) != NULL; free(word))
        json_array_append_new(list, json_string(word));
    return list;
}

static int set_volumes(json_t *run, const char *key, const char *args, struct err *e)
{
    CLEANUP(json_decrefp) json_t *list = json_form(args);
    size_t bytes = 0;
    if (list == NULL)
        list = written_words(args);
    for (size_t i = 0; i < json_array_size(list); i++) {
        CLEANUP(freep) char *path = expand(run, json_string_value(json_array_get(list, i)), e);
        if (path == NULL)
            return e->code;
        bytes += strlen(path);
        if (path[0] == '\0' || bytes > EXPANDED_BYTES_MAX)
            return err_set(e, ERR_INVALID, "%s: a path is empty or too long", key);
        CLEANUP(freep) char *absolute = xasprintf("%s%s", path[0] == '/' ? "" : "/", path);
        json_object_set_new(member(run, key, json_object()), absolute, json_object());
    }
    return 0;
}

/* --interval=30s, --retries=3 */
static int set_health_flag(json_t *check, const char *flag, struct err *e)
{
    static const struct {
        const char *prefix, *key;
    } flags[] = {{"--interval=", "Interval"},
                 {"--timeout=", "Timeout"},
                 {"--start-period=", "StartPeriod"},
                 {"--start-interval=", "StartInterval"},
                 {"--retries=", "Retries"}};
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
        size_t n = strlen(flags[i].prefix);
        uint64_t count = 0;
        int64_t ns = 0;
        if (strncmp(flag, flags[i].prefix, n) != 0)
            continue;
        bool is_count = strcmp(flags[i].key, "Retries") == 0;
        int rv = is_count ? units_parse_uint(flag + n, INT32_MAX, &count, NULL)
                          : units_parse_duration(flag + n, &ns, NULL);
        if (rv < 0 || ns < 0)
            return err_set(e, ERR_INVALID, "HEALTHCHECK %.60s: must be like %s%s", flag,
                           flags[i].prefix, is_count ? "3" : "30s");
        json_object_set_new(check, flags[i].key, json_integer(is_count ? (json_int_t)count : ns));
        return 0;
    }
    return err_set(e, ERR_INVALID, "HEALTHCHECK: unknown flag %.60s", flag);
}

/* [FLAG...] CMD command, or NONE */
static int set_health(json_t *run, const char *key, const char *args, struct err *e)
{
    CLEANUP(json_decrefp) json_t *check = json_object();
    CLEANUP(freep) char *word = words_next(&args);
    while (word != NULL && strncmp(word, "--", 2) == 0) {
        if (set_health_flag(check, word, e) < 0)
            return e->code;
        free(word);
        word = words_next(&args);
    }
    args += strspn(args, " \t");
    bool has_command = *args != '\0';
    if (word == NULL || strcasecmp(word, has_command ? "CMD" : "NONE") != 0)
        return err_set(e, ERR_INVALID,
                       "HEALTHCHECK must be followed by CMD and a command, or by NONE");
    json_t *test = json_form(args);
    if (test != NULL)
        json_array_insert_new(test, 0, json_string("CMD"));
    else
        test = has_command ? json_pack("[s s]", "CMD-SHELL", args) : json_pack("[s]", "NONE");
    json_object_set_new(check, "Test", test);
    json_object_set(run, key, check);
    return 0;
}

static int add_trigger(json_t *run, const char *key, const char *args, struct err *e)
{
    (void)e;
    json_array_append_new(member(run, key, json_array()), json_string(args));
    return 0;
}

static const struct {
    const char *name, *key;
    int (*apply)(json_t *run, const char *key, const char *args, struct err *e);
} instructions[] = {
    {"CMD", "Cmd", set_command},
    {"ENTRYPOINT", "Entrypoint", set_command},
    {"ENV", "Env", set_pairs},
    {"LABEL", "Labels", set_pairs},
    {"EXPOSE", "ExposedPorts", set_ports},
    {"HEALTHCHECK", "Healthcheck", set_health},
    {"VOLUME", "Volumes", set_volumes},
    {"USER", "User", set_text},
    {"WORKDIR", "WorkingDir", set_directory},
    {"STOPSIGNAL", "StopSignal", set_text},
    {"ONBUILD", "OnBuild", add_trigger},
};

static int apply_instruction(json_t *run, const char *instruction, struct err *e)
{
    const char *s = instruction + strspn(instruction, " \t");
    size_t n = strcspn(s, " \t");
    const char *args = s + n + strspn(s + n, " \t");
    if (strlen(s) > INSTRUCTION_CHARS_MAX)
        return err_set(e, ERR_LIMIT, "change: too long");
    CLEANUP(json_decrefp) json_t *utf8 = json_string(s);
    if (utf8 == NULL)
        return err_set(e, ERR_INVALID, "change: not valid UTF-8");
    for (size_t i = 0; i < ARRAY_SIZE(instructions); i++) {
        if (strlen(instructions[i].name) != n || strncasecmp(s, instructions[i].name, n) != 0)
            continue;
        if (*args == '\0')
            return err_set(e, ERR_INVALID, "%s requires at least one argument",
                           instructions[i].name);
        return instructions[i].apply(run, instructions[i].key, args, e);
    }
    return err_set(e, ERR_INVALID, "%.*s is not a valid change command", (int)(n < 40 ? n : 40), s);
}

int image_change_apply(json_t *run, const char *text, struct err *e)
{
    CLEANUP(buf_done) struct buf instruction = {0};
    while (*text != '\0') {
        const char *line = text, *first = line + strspn(line, " \t\r");
        size_t n = strcspn(line, "\n");
        text += n + (line[n] == '\n');
        while (n > 0 && isspace((unsigned char)line[n - 1]))
            n--;
        if (n == 0 || *first == '#')
            continue;
        bool continues = line[n - 1] == '\\';
        buf_add(&instruction, line, continues ? n - 1 : n);
        if (continues)
            continue;
        int rv = apply_instruction(run, buf_str(&instruction), e);
        if (rv < 0)
            return rv;
        buf_consume(&instruction, instruction.len);
    }
    return instruction.len > 0 ? apply_instruction(run, buf_str(&instruction), e) : 0;
}
