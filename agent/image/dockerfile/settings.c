/* settings.c - see settings.h. */
#include "agent/image/dockerfile/settings.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/image/config.h"
#include "common/json.h"
#include "common/linux/linux_names.h"
#include "common/mem.h"
#include "common/text/path.h"
#include "common/text/units.h"

#define EXPANDED_BYTES_MAX   (1u << 20) /* of one instruction */
#define HEALTH_PERIOD_NS_MIN 1000000
#define MEMBER_WORK          128 /* about the bytes that a member of a JSON object takes */

typedef int setter(const struct settings *s, const char *key, const struct instruction *in,
                   struct err *e);

static setter set_command, set_pairs, set_ports, set_health, add_trigger, set_text, set_volumes,
    set_directory;

static const struct {
    const char *key;
    setter *set;
} setters[KEYWORD_UNKNOWN] = {
    [KEYWORD_CMD] = {"Cmd", set_command},
    [KEYWORD_ENTRYPOINT] = {"Entrypoint", set_command},
    [KEYWORD_SHELL] = {"Shell", set_command},
    [KEYWORD_ENV] = {"Env", set_pairs},
    [KEYWORD_LABEL] = {"Labels", set_pairs},
    [KEYWORD_EXPOSE] = {"ExposedPorts", set_ports},
    [KEYWORD_HEALTHCHECK] = {"Healthcheck", set_health},
    [KEYWORD_ONBUILD] = {"OnBuild", add_trigger},
    [KEYWORD_STOPSIGNAL] = {"StopSignal", set_text},
    [KEYWORD_USER] = {"User", set_text},
    [KEYWORD_VOLUME] = {"Volumes", set_volumes},
    [KEYWORD_WORKDIR] = {"WorkingDir", set_directory},
};

bool settings_has(enum keyword keyword)
{
    return keyword < KEYWORD_UNKNOWN && setters[keyword].set != NULL;
}

int settings_apply(const struct settings *s, const struct instruction *in, struct err *e)
{
    assert(settings_has(in->keyword));
    const char *key = setters[in->keyword].key, *name = keyword_name(in->keyword);
    buf_adds(s->history, name);
    if (setters[in->keyword].set(s, key, in, e) < 0)
        return e->code;
    const json_t *value = json_object_get(s->run, key);
    size_t entries_max = in->keyword == KEYWORD_EXPOSE ? IMAGE_PORTS_MAX : IMAGE_LIST_MAX;
    if (json_array_size(value) + json_object_size(value) > entries_max)
        return err_set(e, ERR_LIMIT, "%s: an image can have at most %zu entries in %s", name,
                       entries_max, key);
    return 0;
}

json_t *settings_shell_command(const json_t *run, const char *command)
{
    json_t *shell = json_object_get(run, "Shell");
    json_t *argv =
        json_array_size(shell) > 0 ? json_copy(shell) : json_pack("[s s]", "/bin/sh", "-c");
    json_array_append_new(argv, json_string(command));
    return argv;
}

static json_t *array_inside(json_t *run, const char *key)
{
    if (!json_is_array(json_object_get(run, key)))
        json_object_set_new(run, key, json_array());
    return json_object_get(run, key);
}

void settings_set_env(json_t *run, const char *name, const char *value)
{
    json_t *env = array_inside(run, "Env");
    CLEANUP(freep) char *pair = xasprintf("%s=%s", name, value);
    size_t n = strcspn(pair, "=") + 1;
    bool was_set = false;
    for (size_t i = 0; i < json_array_size(env); i++) {
        const char *old = json_string_value(json_array_get(env, i));
        if (old != NULL && strncmp(old, pair, n) == 0)
            was_set = json_array_set_new(env, i, json_string(pair)) == 0;
    }
    if (!was_set)
        json_array_append_new(env, json_string(pair));
}

/* ---------------------------------------------------------------- commands and single values */

static int set_command(const struct settings *s, const char *key, const struct instruction *in,
                       struct err *e)
{
    json_t *argv =
        in->list != NULL ? json_copy(in->list) : settings_shell_command(s->run, in->args);
    size_t len_before = s->history->len;
    json_object_set_new(s->run, key, argv);
    buf_adds(s->history, " [");
    for (size_t i = 0; i < json_array_size(argv); i++) {
        CLEANUP(freep) char *quoted = json_dumps(json_array_get(argv, i), JSON_ENCODE_ANY);
        buf_addf(s->history, "%s%s", i > 0 ? " " : "", quoted);
    }
    buf_adds(s->history, "]");
    return words_charge(s->words, s->history->len - len_before, e);
}

static int set_text(const struct settings *s, const char *key, const struct instruction *in,
                    struct err *e)
{
    CLEANUP(freep) char *text = words_expand(s->words, in->args, e);
    if (text == NULL)
        return e->code;
    if (in->keyword == KEYWORD_STOPSIGNAL && linux_signal_number(text) < 0)
        return err_set(e, ERR_INVALID, "invalid signal \"%.60s\": use a name such as SIGTERM",
                       text);
    json_object_set_new(s->run, key, json_string(text));
    buf_addf(s->history, " %s", text);
    return 0;
}

/* A relative directory is below the one before. */
static int set_directory(const struct settings *s, const char *key, const struct instruction *in,
                         struct err *e)
{
    const char *before = json_string_value(json_object_get(s->run, key));
    CLEANUP(freep) char *text = words_expand(s->words, in->args, e);
    if (text == NULL)
        return e->code;
    CLEANUP(freep) char *clean = path_resolve(before != NULL ? before : "/", text);
    json_object_set_new(s->run, key, json_string(clean));
    buf_addf(s->history, " %s", clean);
    return words_charge(s->words, strlen(clean), e);
}

static int add_trigger(const struct settings *s, const char *key, const struct instruction *in,
                       struct err *e)
{
    CLEANUP(freep) char *trigger = instruction_with_heredocs(in);
    (void)e;
    json_array_append_new(array_inside(s->run, key), json_string(trigger));
    buf_addf(s->history, " %s", trigger);
    return 0;
}

/* ---------------------------------------------------------------- ENV and LABEL */

/* Adds the expanded name, which is the first `name_len` bytes of `text`, and value to `pairs`. */
static int expand_pair(const struct settings *s, const struct instruction *in, const char *text,
                       size_t name_len, const char *value, json_t *pairs, struct err *e)
{
    CLEANUP(freep) char *written = xstrndup(text, name_len);
    CLEANUP(freep) char *name = words_expand(s->words, written, e);
    CLEANUP(freep) char *expanded = name != NULL ? words_expand(s->words, value, e) : NULL;
    if (expanded == NULL)
        return e->code;
    if (name[0] == '\0')
        return err_set(e, ERR_INVALID, "%s names can not be blank", keyword_name(in->keyword));
    buf_addf(s->history, " %s=%s", name, expanded);
    if (s->history->len > EXPANDED_BYTES_MAX || json_object_size(pairs) > IMAGE_LIST_MAX)
        return err_set(e, ERR_LIMIT, "%s: more than %u bytes or %d values",
                       keyword_name(in->keyword), EXPANDED_BYTES_MAX, IMAGE_LIST_MAX);
    json_object_set_new(pairs, name, json_string(expanded));
    return 0;
}

/* KEY=value KEY2="a b", or the old form KEY the whole rest. */
static int expand_pairs(const struct settings *s, const struct instruction *in, json_t *pairs,
                        struct err *e)
{
    const char *rest = in->args, *keyword = keyword_name(in->keyword);
    CLEANUP(freep) char *first = words_next(&rest, in->escape);
    if (first != NULL && strchr(first, '=') == NULL) {
        rest += strspn(rest, INSTRUCTION_BLANKS);
        if (*rest == '\0')
            return err_set(e, ERR_INVALID, "%s must have two arguments: write %s %.60s=VALUE",
                           keyword, keyword, first);
        return expand_pair(s, in, first, strlen(first), rest, pairs, e);
    }
    for (rest = in->args;;) {
        CLEANUP(freep) char *word = words_next(&rest, in->escape);
        if (word == NULL)
            return 0;
        size_t n = strcspn(word, "=");
        if (word[n] != '=')
            return err_set(e, ERR_INVALID,
                           "%s: can't find = in \"%.60s\": put a value with spaces in quotes, and "
                           "comments on their own lines",
                           keyword, word);
        if (expand_pair(s, in, word, n, word + n + 1, pairs, e) < 0)
            return e->code;
    }
}

/* All values are expanded before the first is set. */
static int set_pairs(const struct settings *s, const char *key, const struct instruction *in,
                     struct err *e)
{
    CLEANUP(json_decrefp) json_t *pairs = json_object();
    const char *name;
    json_t *value;
    if (expand_pairs(s, in, pairs, e) < 0)
        return e->code;
    if (in->keyword == KEYWORD_LABEL)
        return json_object_update(json_inside(s->run, key), pairs);
    json_object_foreach(pairs, name, value) {
        if (words_charge(s->words, json_array_size(json_object_get(s->run, key)), e) < 0)
            return e->code;
        settings_set_env(s->run, name, json_string_value(value));
    }
    return json_object_update(s->words->variables, pairs);
}

/* ---------------------------------------------------------------- EXPOSE and VOLUME */

/* [[ADDRESS:]HOST_PORT:]PORT[-LAST][/PROTOCOL]; as with Docker, the host's part has no effect. */
static int add_ports(const struct settings *s, json_t *ports, const char *word, struct err *e)
{
    const char *colon = strrchr(word, ':');
    CLEANUP(freep) char *text = xstrdup(colon != NULL ? colon + 1 : word);
    for (char *c = text; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    char *rest = text, *last = strsep(&rest, "/");
    const char *first = strsep(&last, "-"),
               *protocol = rest != NULL && *rest != '\0' ? rest : "tcp";
    uint64_t low = 0, high = 0;
    if (units_parse_uint(first, UINT16_MAX, &low, NULL) < 0 ||
        units_parse_uint(last != NULL ? last : first, UINT16_MAX, &high, NULL) < 0 || high < low ||
        (strcmp(protocol, "tcp") != 0 && strcmp(protocol, "udp") != 0 &&
         strcmp(protocol, "sctp") != 0))
        return err_set(e, ERR_INVALID,
                       "EXPOSE: invalid port \"%.60s\": write it like 80, 53/udp or 8000-8010",
                       word);
    if (words_charge(s->words, (high - low + 1) * MEMBER_WORK, e) < 0)
        return e->code;
    for (unsigned port = (unsigned)low; port <= high; port++) {
        char name[16];
        snprintf(name, sizeof(name), "%u/%.4s", port, protocol);
        json_object_set_new(ports, name, json_object());
    }
    buf_addf(s->history, " %s%s%s/%s", first, last != NULL ? "-" : "", last != NULL ? last : "",
             protocol);
    return 0;
}

/* A variable may hold several ports. */
static int set_ports(const struct settings *s, const char *key, const struct instruction *in,
                     struct err *e)
{
    CLEANUP(freep) char *text = words_expand(s->words, in->args, e);
    if (text == NULL)
        return e->code;
    for (const char *rest = text;;) {
        CLEANUP(freep) char *word = words_next(&rest, in->escape);
        if (word == NULL)
            return 0;
        if (add_ports(s, json_inside(s->run, key), word, e) < 0)
            return e->code;
    }
}

static int set_volumes(const struct settings *s, const char *key, const struct instruction *in,
                       struct err *e)
{
    CLEANUP(json_decrefp) json_t *list = instruction_words(in);
    for (size_t i = 0; i < json_array_size(list); i++) {
        CLEANUP(freep)
        char *path = words_expand(s->words, json_string_value(json_array_get(list, i)), e);
        if (path == NULL)
            return e->code;
        buf_addf(s->history, "%s%s", i == 0 ? " [" : " ", path);
        if (path[0] == '\0' || s->history->len > EXPANDED_BYTES_MAX)
            return err_set(e, ERR_INVALID, "VOLUME: a path is empty or too long");
        CLEANUP(freep) char *absolute = xasprintf("%s%s", path[0] == '/' ? "" : "/", path);
        json_object_set_new(json_inside(s->run, key), absolute, json_object());
    }
    buf_adds(s->history, "]");
    return 0;
}

/* ---------------------------------------------------------------- HEALTHCHECK */

/* Zero means the default, and is left out. */
static int set_health_options(json_t *check, const struct instruction *in, struct err *e)
{
    static const struct {
        const char *flag, *key;
    } periods[] = {{"interval", "Interval"},
                   {"timeout", "Timeout"},
                   {"start-period", "StartPeriod"},
                   {"start-interval", "StartInterval"}};
    for (size_t i = 0; i < ARRAY_SIZE(periods); i++) {
        const char *text = instruction_flag(in, periods[i].flag);
        int64_t ns = 0;
        if (text == NULL || text[0] == '\0')
            continue;
        if (units_parse_duration(text, &ns, NULL) < 0 || (ns != 0 && ns < HEALTH_PERIOD_NS_MIN))
            return err_set(e, ERR_INVALID,
                           "HEALTHCHECK --%s=%.60s: must be like 30s, and at least 1ms",
                           periods[i].flag, text);
        if (ns > 0)
            json_object_set_new(check, periods[i].key, json_integer(ns));
    }
    const char *text = instruction_flag(in, "retries");
    uint64_t retries = 0;
    if (text != NULL && text[0] != '\0' && units_parse_uint(text, INT32_MAX, &retries, NULL) < 0)
        return err_set(e, ERR_INVALID, "HEALTHCHECK --retries=%.60s: must be like 3", text);
    if (retries > 0)
        json_object_set_new(check, "Retries", json_integer((json_int_t)retries));
    return 0;
}

/* CMD command, or NONE */
static int set_health(const struct settings *s, const char *key, const struct instruction *in,
                      struct err *e)
{
    CLEANUP(json_decrefp) json_t *check = json_object();
    const char *command = in->args;
    CLEANUP(freep) char *word = words_next(&command, in->escape);
    command += strspn(command, INSTRUCTION_BLANKS);
    bool has_command = *command != '\0';
    if (word == NULL || strcasecmp(word, has_command ? "CMD" : "NONE") != 0)
        return err_set(e, ERR_INVALID,
                       "HEALTHCHECK must be followed by CMD and a command, or by NONE");
    if (has_command && set_health_options(check, in, e) < 0)
        return e->code;
    json_t *test = instruction_json_form(command);
    if (test != NULL)
        json_array_insert_new(test, 0, json_string("CMD"));
    else
        test = has_command ? json_pack("[s s]", "CMD-SHELL", command) : json_pack("[s]", "NONE");
    json_object_set_new(check, "Test", test);
    if (has_command && json_array_size(test) == 1)
        return err_set(e, ERR_INVALID, "HEALTHCHECK CMD needs a command");
    json_object_set(s->run, key, check);
    buf_adds(s->history, in->text + strlen("HEALTHCHECK"));
    return 0;
}
