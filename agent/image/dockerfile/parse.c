/* parse.c - see parse.h. */
#include "agent/image/dockerfile/parse.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/text/utf16.h"
#include "common/utf8.h"

#define BOM              "\xef\xbb\xbf"
#define HEREDOCS_MAX     256 /* of one instruction */
#define UNTERMINATED_MAX 16  /* each costs a search to the end of the file */

struct line {
    const char *text; /* not terminated */
    size_t len;
};

struct reader {
    struct dockerfile *d;
    const char *at;
    unsigned line; /* the number of the line that was taken last */
    char *check;   /* for the next instruction */
    /* The classic builder gives a RUN with <<EOF to the shell as it is, so a here-document without
     * an end is an error only if the lines after it are no instructions. */
    unsigned unterminated_count, unterminated_line;
    struct err unterminated;
};

static char *plain_text(const char *text, size_t len, struct err *e);
static int read_directives(struct reader *r, struct err *e);
static int read_instruction(struct reader *r, struct err *e);

int dockerfile_parse(struct dockerfile *d, const char *text, size_t len, struct err *e)
{
    *d = (struct dockerfile){.escape = '\\'};
    CLEANUP(freep) char *plain = plain_text(text, len, e);
    if (plain == NULL)
        return e->code;
    struct reader r = {.d = d, .at = plain};
    int rv = read_directives(&r, e);
    while (rv == 0 && *r.at != '\0')
        rv = read_instruction(&r, e);
    free(r.check);
    if (rv == ERR_INVALID && r.unterminated_count > 0) {
        *e = r.unterminated;
        d->error_line = r.unterminated_line;
    }
    if (rv == 0)
        d->error_line = 0;
    return rv;
}

void dockerfile_done(struct dockerfile *d)
{
    for (size_t i = 0; i < d->len; i++)
        instruction_done(&d->instructions[i]);
    free(d->instructions);
    free(d->syntax);
    free(d->check);
    *d = (struct dockerfile){0};
}

/* ---------------------------------------------------------------- lines */

/* Valid UTF-8 whose lines end with \n. As with Docker, a stray byte becomes U+FFFD. */
static char *plain_text(const char *text, size_t len, struct err *e)
{
    CLEANUP(buf_done) struct buf bytes = {0};
    if (len > 0 && !utf16_to_utf8(text, len, &bytes))
        buf_add(&bytes, text, len);
    const char *start = buf_str(&bytes);
    if (strlen(start) != bytes.len) {
        err_set(e, ERR_INVALID, "the file has a NUL byte, so it is not text; save it as UTF-8");
        return NULL;
    }
    while (strncmp(start, BOM, strlen(BOM)) == 0)
        start += strlen(BOM);
    char *plain = utf8_mend(start), *to = plain;
    bool has_newline = strchr(plain, '\n') != NULL;
    for (const char *c = plain; *c != '\0'; c++) {
        while (*c == '\n' && to > plain && to[-1] == '\r')
            to--;
        *to++ = (char)(*c == '\r' && !has_newline ? '\n' : *c);
    }
    *to = '\0';
    return plain;
}

static struct line take_line(struct reader *r)
{
    struct line l = {.text = r->at, .len = strcspn(r->at, "\n")};
    r->at += l.len + (r->at[l.len] == '\n');
    r->line++;
    return l;
}

static struct line trimmed(struct line l)
{
    for (; l.len > 0 && isspace((unsigned char)l.text[0]); l.len--)
        l.text++;
    while (l.len > 0 && isspace((unsigned char)l.text[l.len - 1]))
        l.len--;
    return l;
}

/* ---------------------------------------------------------------- directives */

/* The value if the line is `# name = value`, else NULL. The caller's. */
static char *directive_value(struct line l, const char *name)
{
    l = trimmed(l);
    const char *equals = l.len > 0 && l.text[0] == '#' ? memchr(l.text, '=', l.len) : NULL;
    if (equals == NULL)
        return NULL;
    size_t before = (size_t)(equals - l.text);
    struct line key = trimmed((struct line){l.text + 1, before - 1});
    struct line value = trimmed((struct line){equals + 1, l.len - before - 1});
    if (key.len != strlen(name) || strncasecmp(key.text, name, key.len) != 0 || value.len == 0)
        return NULL;
    return xstrndup(value.text, value.len);
}

/* They end at the first line that is none, be it empty or a comment. */
static int read_directives(struct reader *r, struct err *e)
{
    struct dockerfile *d = r->d;
    CLEANUP(freep) char *escape = NULL;
    unsigned escape_line = 0;
    const struct {
        const char *name;
        char **value;
        unsigned *line;
    } directives[] = {{"syntax", &d->syntax, &d->syntax_line},
                      {"check", &d->check, &d->check_line},
                      {"escape", &escape, &escape_line}};
    if (strncmp(r->at, "#!", 2) == 0)
        take_line(r);
    for (size_t i = 0; i < ARRAY_SIZE(directives);) {
        CLEANUP(freep)
        char *value =
            directive_value((struct line){r->at, strcspn(r->at, "\n")}, directives[i].name);
        if (value == NULL) {
            i++;
            continue;
        }
        take_line(r);
        d->error_line = r->line;
        if (*directives[i].value != NULL)
            return err_set(e, ERR_INVALID, "only one %s directive can be used", directives[i].name);
        *directives[i].value = STEAL(value);
        *directives[i].line = r->line;
        i = 0;
    }
    if (escape == NULL)
        return 0;
    d->error_line = escape_line;
    if (strcmp(escape, "\\") != 0 && strcmp(escape, "`") != 0)
        return err_set(e, ERR_INVALID, "the escape character must be \\ or `, not %.20s", escape);
    d->escape = escape[0];
    return 0;
}

/* ---------------------------------------------------------------- here-documents */

/* Reads `<<[-]WORD` at `marker`. Returns its end; `h->name` stays NULL if it has no word. */
static const char *read_marker(const char *marker, struct heredoc *h)
{
    CLEANUP(buf_done) struct buf name = {0};
    const char *at = marker + 2;
    char quote = '\0';
    h->strips_tabs = *at == '-';
    at += h->strips_tabs;
    at += strspn(at, INSTRUCTION_BLANKS);
    h->expands = true;
    for (; *at != '\0' && (quote != '\0' || strchr(INSTRUCTION_BLANKS ";|&<>()", *at) == NULL);
         at++) {
        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
            h->expands = false;
        } else {
            at += *at == '\\' && quote == '\0' && at[1] != '\0';
            buf_add(&name, at, 1);
        }
    }
    if (name.len > 0 && quote == '\0')
        h->name = buf_steal_str(&name);
    h->marker_len = (size_t)(at - marker);
    return at;
}

/* The next << from `at` that is neither quoted, nor a shell's <<<, nor a shift in $(( )). */
static const char *find_marker(const char *at)
{
    char quote = '\0';
    unsigned parentheses = 0; /* open since (( */
    for (; *at != '\0'; at++) {
        if (*at == '\\' && at[1] != '\0' && quote != '\'')
            at++;
        else if (quote != '\0')
            quote = (char)(*at == quote ? '\0' : quote);
        else if (*at == '"' || *at == '\'')
            quote = *at;
        else if (*at == '(' && (parentheses > 0 || at[1] == '('))
            parentheses++;
        else if (parentheses > 0)
            parentheses -= *at == ')';
        else if (strncmp(at, "<<<", 3) == 0)
            at += 2;
        else if (strncmp(at, "<<", 2) == 0)
            return at;
    }
    return NULL;
}

/* Takes the lines up to the delimiter; takes nothing if there is none. */
static bool read_content(struct reader *r, struct heredoc *h)
{
    const char *start = r->at;
    unsigned start_line = r->line;
    size_t name_len = strlen(h->name);
    while (*r->at != '\0') {
        struct line l = take_line(r);
        size_t tabs = h->strips_tabs ? strspn(l.text, "\t") : 0;
        if (l.len - tabs == name_len && memcmp(l.text + tabs, h->name, name_len) == 0) {
            h->content = xstrndup(start, (size_t)(l.text - start));
            return true;
        }
    }
    r->at = start;
    r->line = start_line;
    return false;
}

static int note_unterminated(struct reader *r, const struct instruction *in,
                             const struct heredoc *h, struct err *e)
{
    if (r->unterminated_count++ == 0) {
        err_set(&r->unterminated, ERR_INVALID,
                "unterminated here-document: end it with a line that has only %.60s, without "
                "spaces around it",
                h->name);
        r->unterminated_line = in->line;
    }
    if (in->keyword == KEYWORD_RUN && h->marker_at > 0 && r->unterminated_count < UNTERMINATED_MAX)
        return 0;
    *e = r->unterminated;
    return e->code;
}

static int read_heredocs(struct reader *r, struct instruction *in, struct err *e)
{
    enum keyword keyword = in->keyword == KEYWORD_ONBUILD ? keyword_at(in->args) : in->keyword;
    if (in->list != NULL ||
        (keyword != KEYWORD_RUN && keyword != KEYWORD_COPY && keyword != KEYWORD_ADD))
        return 0;
    for (const char *at = in->args; (at = find_marker(at)) != NULL;) {
        struct heredoc h = {.marker_at = (size_t)(at - in->args)};
        at = read_marker(at, &h);
        CLEANUP(freep) char *name = h.name;
        if (name == NULL)
            continue;
        if (in->heredocs_len == HEREDOCS_MAX)
            return err_set(e, ERR_LIMIT, "more than %d here-documents", HEREDOCS_MAX);
        if (!read_content(r, &h))
            return note_unterminated(r, in, &h, e);
        h.name = STEAL(name);
        in->heredocs = xreallocarray(in->heredocs, in->heredocs_len + 1, sizeof(h));
        in->heredocs[in->heredocs_len++] = h;
    }
    return 0;
}

/* ---------------------------------------------------------------- instructions */

/* Adds the line without its continuation mark, and says whether it had one. */
static bool add_line(struct buf *text, struct line l, char escape)
{
    size_t n = l.len;
    while (n > 0 && (l.text[n - 1] == ' ' || l.text[n - 1] == '\t'))
        n--;
    bool continues = n > 0 && l.text[n - 1] == escape && (n == 1 || l.text[n - 2] != escape);
    buf_add(text, l.text, continues ? n - 1 : n);
    return continues;
}

/* Joins the lines of the next instruction; `in->text` is empty if none is left. */
static void join_lines(struct reader *r, struct instruction *in)
{
    CLEANUP(buf_done) struct buf text = {0};
    for (bool continues = true; continues && *r->at != '\0';) {
        struct line l = take_line(r), content = trimmed(l);
        char *check = in->line == 0 ? directive_value(l, "check") : NULL;
        if (check != NULL) {
            free(r->check);
            r->check = check;
        }
        in->has_empty_line = in->has_empty_line || (content.len == 0 && in->line != 0);
        if (content.len == 0 || content.text[0] == '#')
            continue;
        in->line = in->line != 0 ? in->line : r->line;
        continues = add_line(&text, l, in->escape);
    }
    const char *joined = buf_str(&text);
    struct line whole = trimmed((struct line){joined, text.len});
    in->text = xstrndup(whole.text, whole.len);
}

static int read_instruction(struct reader *r, struct err *e)
{
    struct dockerfile *d = r->d;
    CLEANUP(instruction_done) struct instruction in = {.escape = d->escape};
    join_lines(r, &in);
    if (in.text[0] == '\0')
        return 0;
    d->error_line = in.line;
    if (d->len == DOCKERFILE_INSTRUCTIONS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d instructions", DOCKERFILE_INSTRUCTIONS_MAX);
    if (strlen(in.text) > DOCKERFILE_INSTRUCTION_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "the instruction is longer than %u bytes",
                       DOCKERFILE_INSTRUCTION_BYTES_MAX);
    if (instruction_read(&in, e) < 0 || read_heredocs(r, &in, e) < 0)
        return e->code;
    in.last_line = r->line;
    in.check = STEAL(r->check);
    if ((d->len & (d->len - 1)) == 0)
        d->instructions = xreallocarray(d->instructions, d->len > 0 ? 2 * d->len : 1, sizeof(in));
    d->instructions[d->len++] = in;
    in = (struct instruction){0};
    return 0;
}
