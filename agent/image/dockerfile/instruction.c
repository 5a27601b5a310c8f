/* instruction.c - see instruction.h. */
#include "agent/image/dockerfile/instruction.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

#include "agent/image/dockerfile/message.h"
#include "agent/image/dockerfile/words.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/near_miss.h"

#define FLAG_VALUES_MAX 1024

/* clang-format off */
static const struct {
    const char *name;
    bool reads_flags; /* else a leading -- is part of the arguments */
    size_t args_min;
    const char *usage;
} keywords[] = {
    [KEYWORD_ADD]         = {"ADD",         true,  2, "ADD SOURCE... DESTINATION"},
    [KEYWORD_ARG]         = {"ARG",         true,  1, "ARG NAME[=DEFAULT]"},
    [KEYWORD_CMD]         = {"CMD",         false, 0, NULL},
    [KEYWORD_COPY]        = {"COPY",        true,  2, "COPY SOURCE... DESTINATION"},
    [KEYWORD_ENTRYPOINT]  = {"ENTRYPOINT",  false, 0, NULL},
    [KEYWORD_ENV]         = {"ENV",         true,  1, "ENV NAME=VALUE"},
    [KEYWORD_EXPOSE]      = {"EXPOSE",      true,  1, "EXPOSE PORT[/PROTOCOL]"},
    [KEYWORD_FROM]        = {"FROM",        true,  1, "FROM IMAGE [AS NAME]"},
    [KEYWORD_HEALTHCHECK] = {"HEALTHCHECK", true,  1, "HEALTHCHECK CMD COMMAND"},
    [KEYWORD_LABEL]       = {"LABEL",       true,  1, "LABEL NAME=VALUE"},
    [KEYWORD_MAINTAINER]  = {"MAINTAINER",  false, 1, "MAINTAINER NAME"},
    [KEYWORD_ONBUILD]     = {"ONBUILD",     false, 1, "ONBUILD INSTRUCTION"},
    [KEYWORD_RUN]         = {"RUN",         true,  0, NULL},
    [KEYWORD_SHELL]       = {"SHELL",       true,  1, "SHELL [\"/bin/bash\", \"-c\"]"},
    [KEYWORD_STOPSIGNAL]  = {"STOPSIGNAL",  true,  1, "STOPSIGNAL SIGNAL"},
    [KEYWORD_USER]        = {"USER",        true,  1, "USER USER[:GROUP]"},
    [KEYWORD_VOLUME]      = {"VOLUME",      true,  1, "VOLUME PATH..."},
    [KEYWORD_WORKDIR]     = {"WORKDIR",     true,  1, "WORKDIR PATH"},
};

#define OF(keyword) (1u << KEYWORD_##keyword)
static const struct known_flag {
    const char *name;
    unsigned keywords;
    enum { TAKES_ONE, TAKES_MANY, TAKES_BOOL } takes;
} known_flags[] = {
    {"platform",       OF(FROM),           TAKES_ONE},
    {"from",           OF(COPY),           TAKES_ONE},
    {"parents",        OF(COPY),           TAKES_BOOL},
    {"chown",          OF(COPY) | OF(ADD), TAKES_ONE},
    {"chmod",          OF(COPY) | OF(ADD), TAKES_ONE},
    {"link",           OF(COPY) | OF(ADD), TAKES_BOOL},
    {"exclude",        OF(COPY) | OF(ADD), TAKES_MANY},
    {"checksum",       OF(ADD),            TAKES_ONE},
    {"keep-git-dir",   OF(ADD),            TAKES_BOOL},
    {"unpack",         OF(ADD),            TAKES_BOOL},
    {"mount",          OF(RUN),            TAKES_MANY},
    {"network",        OF(RUN),            TAKES_ONE},
    {"security",       OF(RUN),            TAKES_ONE},
    {"device",         OF(RUN),            TAKES_MANY},
    {"interval",       OF(HEALTHCHECK),    TAKES_ONE},
    {"timeout",        OF(HEALTHCHECK),    TAKES_ONE},
    {"start-period",   OF(HEALTHCHECK),    TAKES_ONE},
    {"start-interval", OF(HEALTHCHECK),    TAKES_ONE},
    {"retries",        OF(HEALTHCHECK),    TAKES_ONE},
};
/* clang-format on */

static int refuse_keyword(const char *text, struct err *e);
static int read_flags(struct instruction *in, struct err *e);
static int check_arguments(const struct instruction *in, struct err *e);

int instruction_read(struct instruction *in, struct err *e)
{
    in->keyword = keyword_at(in->text);
    if (in->keyword == KEYWORD_UNKNOWN)
        return refuse_keyword(in->text, e);
    in->args = in->text + strcspn(in->text, INSTRUCTION_BLANKS);
    in->args += strspn(in->args, INSTRUCTION_BLANKS);
    in->flags = json_object();
    if (keywords[in->keyword].reads_flags && read_flags(in, e) < 0)
        return e->code;
    in->list = instruction_json_form(in->args);
    return check_arguments(in, e);
}

void instruction_done(struct instruction *in)
{
    for (size_t i = 0; i < in->heredocs_len; i++) {
        free(in->heredocs[i].name);
        free(in->heredocs[i].content);
    }
    free(in->heredocs);
    free(in->text);
    free(in->check);
    json_decref(in->flags);
    json_decref(in->list);
}

enum keyword keyword_at(const char *text)
{
    size_t n = strcspn(text, INSTRUCTION_BLANKS);
    for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
        if (strlen(keywords[i].name) == n && strncasecmp(text, keywords[i].name, n) == 0)
            return (enum keyword)i;
    return KEYWORD_UNKNOWN;
}

const char *keyword_name(enum keyword keyword)
{
    assert(keyword < KEYWORD_UNKNOWN);
    return keywords[keyword].name;
}

const char *instruction_flag(const struct instruction *in, const char *name)
{
    return json_string_value(json_array_get(json_object_get(in->flags, name), 0));
}

bool instruction_switch(const struct instruction *in, const char *name, bool if_absent)
{
    const char *value = instruction_flag(in, name);
    return value != NULL ? strcasecmp(value, "true") == 0 : if_absent;
}

json_t *instruction_words(const struct instruction *in)
{
    if (in->list != NULL)
        return json_incref(in->list);
    json_t *list = json_array();
    const char *rest = in->args;
    for (char *word; (word = words_next(&rest, in->escape)) != NULL; free(word))
        json_array_append_new(list, json_string(word));
    return list;
}

json_t *instruction_json_form(const char *text)
{
    CLEANUP(json_decrefp) json_t *j = text[0] == '[' ? json_parse(text, strlen(text), NULL) : NULL;
    for (size_t i = 0; i < json_array_size(j); i++)
        if (!json_is_string(json_array_get(j, i)))
            return NULL;
    return STEAL(j);
}

char *instruction_with_heredocs(const struct instruction *in)
{
    CLEANUP(buf_done) struct buf text = {0};
    buf_adds(&text, in->args);
    for (size_t i = 0; i < in->heredocs_len; i++)
        buf_addf(&text, "\n%s%s", in->heredocs[i].content, in->heredocs[i].name);
    return xstrdup(buf_str(&text));
}

char *heredoc_text(const struct heredoc *h)
{
    char *text = xstrdup(h->content), *to = text;
    bool is_leading = h->strips_tabs;
    for (const char *c = h->content; *c != '\0'; c++) {
        if (is_leading && *c == '\t')
            continue;
        is_leading = h->strips_tabs && *c == '\n';
        *to++ = *c;
    }
    *to = '\0';
    return text;
}

static int refuse_keyword(const char *text, struct err *e)
{
    CLEANUP(freep) char *word = xstrndup(text, strcspn(text, INSTRUCTION_BLANKS));
    struct suggestion near = {.word = word};
    for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
        suggestion_offer(&near, "", keywords[i].name);
    const char *hint = near.text;
    if (strchr("&|-;", word[0]) != NULL)
        hint = " (is a backslash missing at the end of the line before?)";
    else if (strstr(word, "\xc2\xa0") != NULL)
        hint = " (it has a no-break space; type a plain one)";
    return err_set(e, ERR_INVALID, "unknown instruction: %.60s%s", word, hint);
}

/* ---------------------------------------------------------------- flags */

/* The next word without its quotes and escapes; variables stay. */
static char *take_flag(const char **text, char escape)
{
    CLEANUP(freep) char *word = words_next(text, escape);
    char quote = '\0', *to = word;
    for (const char *c = word; *c != '\0'; c++) {
        if (*c == escape && c[1] != '\0' && quote != '\'')
            *to++ = *++c;
        else if (*c == quote)
            quote = '\0';
        else if (quote == '\0' && (*c == '"' || *c == '\''))
            quote = *c;
        else
            *to++ = *c;
    }
    *to = '\0';
    *text += strspn(*text, INSTRUCTION_BLANKS);
    return STEAL(word);
}

static const struct known_flag *find_flag(enum keyword keyword, const char *name, struct err *e)
{
    struct suggestion near = {.word = name};
    for (size_t i = 0; i < ARRAY_SIZE(known_flags); i++) {
        if ((known_flags[i].keywords & 1u << keyword) == 0)
            continue;
        if (strcmp(known_flags[i].name, name) == 0)
            return &known_flags[i];
        suggestion_offer(&near, "--", known_flags[i].name);
    }
    err_set(e, ERR_INVALID, "%s: unknown flag: --%.60s%s", keyword_name(keyword), name, near.text);
    return NULL;
}

/* `value` is NULL if the flag has no equals sign. */
static int add_flag(struct instruction *in, const char *name, const char *value, struct err *e)
{
    const struct known_flag *flag = find_flag(in->keyword, name, e);
    if (flag == NULL)
        return e->code;
    if (flag->takes == TAKES_BOOL && value == NULL)
        value = "true";
    if (value == NULL)
        return err_set(e, ERR_INVALID, "--%s needs a value: write --%s=VALUE", name, name);
    if (flag->takes == TAKES_BOOL && strcasecmp(value, "true") != 0 &&
        strcasecmp(value, "false") != 0)
        return err_set(e, ERR_INVALID, "--%s must be true or false, not \"%.60s\"", name, value);
    json_fill(in->flags, name, json_array());
    json_t *values = json_object_get(in->flags, name);
    if (json_array_size(values) > 0 && flag->takes != TAKES_MANY)
        return err_set(e, ERR_INVALID, "--%s is given twice", name);
    if (json_array_size(values) == FLAG_VALUES_MAX)
        return err_set(e, ERR_LIMIT, "--%s is given more than %d times", name, FLAG_VALUES_MAX);
    json_array_append_new(values, json_string(value));
    return 0;
}

static int read_flags(struct instruction *in, struct err *e)
{
    while (strncmp(in->args, "--", 2) == 0) {
        CLEANUP(freep) char *word = take_flag(&in->args, in->escape);
        if (word[2] == '\0')
            break;
        char *value = word + 2;
        const char *name = strsep(&value, "=");
        if (add_flag(in, name, value, e) < 0)
            return e->code;
    }
    return 0;
}

/* ---------------------------------------------------------------- arguments */

static int check_arguments(const struct instruction *in, struct err *e)
{
    const char *name = keywords[in->keyword].name, *usage = keywords[in->keyword].usage;
    size_t args_min = keywords[in->keyword].args_min;
    if (args_min == 0)
        return 0;
    CLEANUP(json_decrefp) json_t *words = instruction_words(in);
    size_t n = json_array_size(words);
    if (n < args_min)
        return err_set(e, ERR_INVALID, "%s requires at least %s: write %s", name,
                       args_min == 1 ? "one argument" : "two arguments", usage);
    if (in->keyword == KEYWORD_SHELL && in->list == NULL)
        return err_set(e, ERR_INVALID, "SHELL requires the JSON form: write %s", usage);
    if ((in->keyword == KEYWORD_USER || in->keyword == KEYWORD_STOPSIGNAL) && n > 1)
        return err_set(e, ERR_INVALID, "%s requires exactly one argument: write %s", name, usage);
    if (in->keyword == KEYWORD_FROM && n != 1 &&
        (n != 3 || strcasecmp(json_string_value(json_array_get(words, 1)), "AS") != 0))
        return err_set(e, ERR_INVALID, "FROM requires one or three arguments: write %s%s", usage,
                       strchr(in->args, '#') != NULL ? ", and comments on their own lines" : "");
    enum keyword inner = in->keyword == KEYWORD_ONBUILD ? keyword_at(in->args) : KEYWORD_UNKNOWN;
    if (inner == KEYWORD_ONBUILD || inner == KEYWORD_FROM || inner == KEYWORD_MAINTAINER)
        return err_set(e, ERR_INVALID, "%s is not allowed as an ONBUILD trigger",
                       keyword_name(inner));
    return 0;
}
