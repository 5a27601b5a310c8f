/* yaml.c - see yaml.h. */
#include "cli/compose/yaml.h"

#include <ctype.h>
#include <errno.h>
#include <libfyaml.h>
#include <math.h>
#include <stdint.h>
#include <string.h>

#include "common/mem.h"
#include "common/utf8.h"

#define REPEATS_MAX 200 /* see check_bytes() */

struct parse {
    const char *file, *text;
    size_t len;
    struct fy_parser *parser;
    struct fy_diag *diag;
    struct fy_event *event; /* the one looked at */
    int line, column;       /* of the last event that had a place */
    json_t *anchors;        /* name -> the address of its node */
    struct yaml *nodes;
    size_t weight;
};

static int read_node(struct parse *p, int depth, const struct yaml **ret, struct err *e);

static int wrong(const struct parse *p, const char *why, const char *what, struct err *e)
{
    (void)err_set(e, ERR_INVALID, "%s:%d:%d: %s%s", p->file, p->line, p->column, why, what);
    return ERR_INVALID;
}

static int advance(struct parse *p, struct err *e)
{
    if (p->event != NULL)
        fy_parser_event_free(p->parser, p->event);
    p->event = fy_parser_parse(p->parser);
    if (p->event == NULL) {
        void *it = NULL;
        const struct fy_diag_error *first = fy_diag_errors_iterate(p->diag, &it);
        if (first != NULL)
            p->line = first->line, p->column = first->column;
        return wrong(p, "this is no YAML: ", first != NULL ? first->msg : "it cannot be read", e);
    }
    const struct fy_mark *mark = fy_event_start_mark(p->event);
    if (mark != NULL)
        p->line = mark->line + 1, p->column = mark->column + 1;
    return 0;
}

static char *token_text(struct fy_token *token, bool *ret_whole)
{
    size_t len = 0;
    const char *text = token != NULL ? fy_token_get_text(token, &len) : NULL;
    char *copy = text != NULL ? xstrndup(text, len) : xstrdup("");
    if (ret_whole != NULL)
        *ret_whole = text == NULL || strlen(copy) == len;
    return copy;
}

static bool is_one_of(const char *text, const char *const *words)
{
    while (*words != NULL && strcmp(*words, text) != 0)
        words++;
    return *words != NULL;
}

static int charge(struct parse *p, size_t weight, int depth, struct err *e)
{
    p->weight += weight;
    if (depth > YAML_DEPTH_MAX)
        return wrong(p, "nested deeper than 64 levels", "", e);
    if (p->weight > YAML_WEIGHT_MAX)
        return wrong(p, "with its aliases written out, the file is larger than 16 MiB", "", e);
    return 0;
}

static int read_alias(struct parse *p, int depth, const struct yaml **ret, struct err *e)
{
    CLEANUP(freep) char *name = token_text(p->event->alias.anchor, NULL);
    *ret = (const struct yaml *)(intptr_t)json_integer_value(json_object_get(p->anchors, name));
    if (*ret == NULL)
        return wrong(p, "no anchor that ends before this alias has its name: *", name, e);
    return charge(p, (*ret)->weight, depth + (*ret)->height, e);
}

static int read_tag(struct parse *p, struct yaml *node, struct err *e)
{
    static const char *const harmless[] = {"map",  "seq",  "int",   "float",
                                           "bool", "null", "merge", NULL};
    static const char core[] = "tag:yaml.org,2002:";
    struct fy_token *token = fy_event_get_tag_token(p->event);
    node->plain = true;
    if (token == NULL)
        return 0;
    CLEANUP(freep) char *tag = token_text(token, NULL);
    const char *name = strncmp(tag, core, strlen(core)) == 0 ? tag + strlen(core) : "";
    node->plain = strcmp(name, "str") != 0;
    if (node->plain && !is_one_of(name, harmless))
        return wrong(p, "this tag is not supported, write the value without it: ", tag, e);
    return 0;
}

/* The first place from `at` on, and before `end`, whose byte is none of `these`. */
static size_t skip(const struct parse *p, size_t at, size_t end, const char *these)
{
    while (at < end && strchr(these, p->text[at]) != NULL)
        at++;
    return at;
}

static size_t column_of(const struct parse *p, size_t at)
{
    const char *end_of_last = memrchr(p->text, '\n', at);
    return end_of_last != NULL ? (size_t)(p->text + at - end_of_last) - 1 : at;
}

/* Two mistakes of libfyaml 0.7 with | and >: a block that ends with the file gets a line's end that
 * the file has not; and an empty one takes the keys or items that follow it for its text. */
static int mend_block(struct parse *p, struct fy_token *token, char *text, struct err *e)
{
    size_t begin = fy_token_start_mark(token)->input_pos, end = fy_token_end_mark(token)->input_pos;
    size_t first = end <= p->len ? skip(p, begin, end, " \r\n") : end, n = strlen(text);
    if (first >= end || begin == 0)
        return 0;
    if (end == p->len && !isspace((unsigned char)p->text[end - 1]) && n > 0 && text[n - 1] == '\n')
        text[n - 1] = '\0';

    /* In the line of the | its owner is a key or else the last dash, unless it stands alone. */
    size_t line = begin - 1 - column_of(p, begin - 1), owner = skip(p, line, begin, " ");
    size_t rest = owner;
    while (rest + 1 < begin && p->text[rest] == '-' && p->text[rest + 1] == ' ')
        owner = rest, rest = skip(p, rest + 1, begin, " ");
    bool has_key = strchr("|>&!", p->text[rest]) == NULL;
    if ((!has_key && owner == rest) || column_of(p, first) > (has_key ? rest : owner) - line)
        return 0;
    p->line--;
    return wrong(p, "a | or > without a text below it: write \"\"", "", e);
}

/* YAML 1.2, 7.3.2. libfyaml 0.7 miscounts quotes that follow each other: 'a''''b' loses its b. */
static char *single_quoted(const struct parse *p, struct fy_token *token)
{
    struct buf b = {0};
    size_t at = fy_token_start_mark(token)->input_pos, end = fy_token_end_mark(token)->input_pos;
    while (at < end) {
        size_t behind = skip(p, at, end, " \t\r\n"), breaks = 0;
        for (size_t i = at; i < behind; i++)
            breaks += p->text[i] == '\n' || (p->text[i] == '\r' && p->text[i + 1] != '\n');
        if (breaks <= 1)
            buf_add(&b, breaks == 1 ? " " : p->text + at, breaks == 1 ? 1 : behind - at);
        for (; breaks > 1; breaks--)
            buf_adds(&b, "\n");
        if (behind < end)
            buf_add(&b, p->text + behind, 1);
        at = behind + (behind < end && p->text[behind] == '\'' ? 2 : 1);
    }
    return buf_steal_str(&b);
}

/* In "...", libfyaml 0.7 miscounts at a line's end that comes behind an escaped blank, behind an
 * escaped line's end, or not right behind an escaped backslash. */
static int check_escapes(struct parse *p, struct fy_token *token, struct err *e)
{
    size_t end = fy_token_end_mark(token)->input_pos;
    for (size_t at = fy_token_start_mark(token)->input_pos; at + 1 < end; at++) {
        if (p->text[at] != '\\' || strchr("\\ \t\r\n", p->text[++at]) == NULL)
            continue;
        size_t next = skip(p, at + 1 + (p->text[at] == '\r'), end, " \t");
        if (p->text[at] == '\\' && next < end && p->text[next] == '\\')
            next++;
        else if (p->text[at] == '\\' && next == at + 1)
            continue;
        if (next < end && (p->text[next] == '\n' || p->text[next] == '\r'))
            return wrong(p,
                         "these escapes before a line's end cannot be read here: write the text in "
                         "one line, or below a |",
                         "", e);
    }
    return 0;
}

static int read_scalar(struct parse *p, struct yaml *node, struct err *e)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL", NULL};
    bool whole = true;
    struct fy_token *token = p->event->scalar.value;
    enum fy_scalar_style style = token != NULL ? fy_token_scalar_style(token) : FYSS_PLAIN;
    node->text = style == FYSS_SINGLE_QUOTED ? single_quoted(p, token) : token_text(token, &whole);
    node->plain = node->plain && style == FYSS_PLAIN;
    node->kind = node->plain && is_one_of(node->text, nulls) ? YAML_NULL : YAML_SCALAR;
    if (style == FYSS_DOUBLE_QUOTED && check_escapes(p, token, e) < 0)
        return ERR_INVALID;
    /* Only an escape makes such bytes. The NUL that libfyaml puts behind a block that ends with the
     * file is its own. */
    if (!utf8_is_whole(node->text) || (!whole && style == FYSS_DOUBLE_QUOTED))
        return wrong(p, "the text has a NUL in it, or is no UTF-8", "", e);
    if ((style == FYSS_LITERAL || style == FYSS_FOLDED) && mend_block(p, token, node->text, e) < 0)
        return ERR_INVALID;
    return charge(p, strlen(node->text), 0, e);
}

static void add(struct yaml *to, const struct yaml *key, const struct yaml *item)
{
    if ((to->n & (to->n - 1)) == 0) { /* full at every power of two */
        to->items = xreallocarray(to->items, to->n * 2 + 1, sizeof(*to->items));
        to->keys = xreallocarray(to->keys, to->n * 2 + 1, sizeof(*to->keys));
    }
    to->keys[to->n] = key;
    to->items[to->n++] = item;
    if (to->height <= item->height)
        to->height = item->height + 1;
}

static int read_list(struct parse *p, struct yaml *list, int depth, struct err *e)
{
    list->kind = YAML_LIST;
    while (advance(p, e) == 0) {
        const struct yaml *item;
        if (p->event->type == FYET_SEQUENCE_END)
            return 0;
        if (read_node(p, depth + 1, &item, e) < 0)
            break;
        add(list, NULL, item);
    }
    return ERR_INVALID;
}

/* yaml.org/type/merge.html: the map's own keys win, then those of the earlier of the merged. */
static int merge_into(struct parse *p, struct yaml *map, json_t *seen, const struct yaml *key,
                      const struct yaml *merged, struct err *e)
{
    bool several = merged->kind == YAML_LIST;
    for (size_t m = 0; m < (several ? merged->n : 1); m++) {
        const struct yaml *from = several ? merged->items[m] : merged;
        if (from->kind != YAML_MAP) {
            p->line = key->line, p->column = key->column;
            return wrong(p, "<< takes a mapping or a list of mappings", "", e);
        }
        for (size_t i = 0; i < from->n; i++) {
            if (json_object_get(seen, from->keys[i]->text) != NULL)
                continue;
            json_object_set_new(seen, from->keys[i]->text, json_true());
            add(map, from->keys[i], from->items[i]);
        }
    }
    return 0;
}

static int read_map(struct parse *p, struct yaml *map, int depth, struct err *e)
{
    CLEANUP(json_decrefp) json_t *seen = json_object();
    const struct yaml *merge_key = NULL, *merged = NULL;
    map->kind = YAML_MAP;
    while (advance(p, e) == 0) {
        const struct yaml *key, *value;
        if (p->event->type == FYET_MAPPING_END)
            return merged != NULL ? merge_into(p, map, seen, merge_key, merged, e) : 0;
        if (read_node(p, depth + 1, &key, e) < 0)
            break;
        if (key->text == NULL || strlen(key->text) > YAML_KEY_BYTES_MAX)
            return wrong(p, "a key must be a text of at most 1024 bytes", "", e);
        if (json_object_get(seen, key->text) != NULL)
            return wrong(p, "this key is there twice: ", key->text, e);
        json_object_set_new(seen, key->text, json_true());
        if (advance(p, e) < 0 || read_node(p, depth + 1, &value, e) < 0)
            break;
        if (key->plain && strcmp(key->text, "<<") == 0)
            merge_key = key, merged = value;
        else
            add(map, key, value);
    }
    return ERR_INVALID;
}

/* From the node's first event, which is looked at, to its last. */
static int read_node(struct parse *p, int depth, const struct yaml **ret, struct err *e)
{
    enum fy_event_type type = p->event->type;
    if (type == FYET_ALIAS)
        return read_alias(p, depth, ret, e);
    if (type != FYET_SCALAR && type != FYET_SEQUENCE_START && type != FYET_MAPPING_START)
        return wrong(p, "this is no YAML: a value is missing", "", e);

    struct yaml *node = xcalloc(1, sizeof(*node));
    *node = (struct yaml){.line = p->line, .column = p->column, .next = p->nodes};
    p->nodes = node;
    size_t before = p->weight;
    CLEANUP(freep) char *anchor = token_text(fy_event_get_anchor_token(p->event), NULL);
    if (charge(p, YAML_NODE_WEIGHT, depth, e) < 0 || read_tag(p, node, e) < 0)
        return ERR_INVALID;
    int rv = type == FYET_SCALAR           ? read_scalar(p, node, e)
             : type == FYET_SEQUENCE_START ? read_list(p, node, depth, e)
                                           : read_map(p, node, depth, e);
    node->weight = p->weight - before;
    if (anchor[0] != '\0')
        json_object_set_new(p->anchors, anchor, json_integer((intptr_t)node));
    *ret = node;
    return rv;
}

static int read_stream(struct parse *p, struct err *e)
{
    while (advance(p, e) == 0) {
        const struct yaml *root;
        if (p->event->type == FYET_STREAM_END)
            return 0;
        if (p->event->type != FYET_DOCUMENT_START)
            continue;
        bool first = p->nodes == NULL;
        if (advance(p, e) < 0 || read_node(p, 1, &root, e) < 0)
            break;
        p->line = root->line, p->column = root->column;
        if (!first && root->kind != YAML_NULL)
            return wrong(p, "a second document: give each a file and a -c of its own", "", e);
    }
    return ERR_INVALID;
}

/* What libfyaml must not get: it takes some wrong bytes for the end of the text, and its time grows
 * with the square of the directives, and of the empty lines in a row. */
static int check_bytes(struct parse *p, const char *text, size_t len, struct err *e)
{
    int directives = 0, empty_lines = 0;
    for (size_t i = 0, n; i < len; i += n) {
        n = utf8_char(text + i, len - i);
        if (n == 0 || text[i] == '\0')
            return wrong(p, "a NUL, or a byte that is no UTF-8", "", e);
        if ((n == 2 && memcmp(text + i, "\xc2\x85", n) == 0) ||
            (n == 3 && (memcmp(text + i, "\u2028", n) == 0 || memcmp(text + i, "\u2029", n) == 0)))
            return wrong(p,
                         "a character that ends a line to some readers only: write \\N, \\L or \\P "
                         "in \"quotes\"",
                         "", e);
        if (text[i] == '%' && (i == 0 || text[i - 1] == '\n' || text[i - 1] == '\r') &&
            ++directives > REPEATS_MAX)
            return wrong(p, "more than 200 lines begin with %", "", e);
        if (text[i] == '\n' || text[i] == '\r')
            empty_lines += text[i] == '\r' || i == 0 || text[i - 1] != '\r';
        else if (text[i] != ' ' && text[i] != '\t')
            empty_lines = 0;
        if (empty_lines > REPEATS_MAX)
            return wrong(p, "200 empty lines in a row", "", e);
        p->column++;
        if (text[i] == '\n')
            p->line++, p->column = 1;
    }
    p->line = p->column = 1;
    return 0;
}

/* libfyaml 0.7 frees memory twice when it meets a tab behind the colon of an explicit key ("? a").
 * Only a parser could tell whether those are one: so no text may look as if it had both. */
static int check_tabs(struct parse *p, struct err *e)
{
    bool explicit_key = false;
    for (size_t i = 0; i + 1 < p->len; i++) {
        explicit_key |= p->text[i] == '?' && isspace((unsigned char)p->text[i + 1]);
        size_t behind = explicit_key && p->text[i] == ':' ? skip(p, i + 1, p->len, " ") : p->len;
        if (behind < p->len && p->text[behind] == '\t') {
            p->column = (int)column_of(p, behind) + 1;
            return wrong(p, "a tab behind a colon cannot be read here: use spaces", "", e);
        }
        p->line += p->text[i] == '\n';
    }
    p->line = 1;
    return 0;
}

static void say_nothing(struct fy_diag *diag, void *user, const char *text, size_t len)
{
    (void)diag, (void)user, (void)text, (void)len;
}

int yaml_parse(const char *file, const char *text, size_t len, struct yaml **ret, struct err *e)
{
    struct parse p = {.file = file, .text = text, .len = len, .line = 1, .column = 1};
    if (check_bytes(&p, text, len, e) < 0 || check_tabs(&p, e) < 0)
        return ERR_INVALID;
    struct fy_diag_cfg quiet = {.output_fn = say_nothing, .level = FYET_ERROR, .module_mask = ~0U};
    p.diag = fy_diag_create(&quiet);
    fy_diag_set_collect_errors(p.diag, true);
    /* Docker's reader lets the lines of [...] and {...} begin in any column. */
    struct fy_parse_cfg cfg = {
        .flags = FYPCF_QUIET | FYPCF_JSON_NONE | FYPCF_SLOPPY_FLOW_INDENTATION, .diag = p.diag};
    p.parser = fy_parser_create(&cfg);
    p.anchors = json_object();
    int rv = p.parser != NULL && fy_parser_set_string(p.parser, len > 0 ? text : "", len) == 0
                 ? read_stream(&p, e)
                 : err_set(e, ERR_INTERNAL, "%s: libfyaml makes no parser", file);
    if (p.event != NULL)
        fy_parser_event_free(p.parser, p.event);
    fy_parser_destroy(p.parser);
    fy_diag_destroy(p.diag);
    json_decref(p.anchors);

    CLEANUP(yaml_freep) struct yaml *root = NULL;
    while (p.nodes != NULL) { /* turned round, the chain begins with the first made: the root */
        struct yaml *node = p.nodes;
        p.nodes = node->next;
        node->next = root;
        root = node;
    }
    if (root == NULL) {
        root = xcalloc(1, sizeof(*root));
        root->line = root->column = 1;
    }
    if (rv == 0)
        *ret = STEAL(root);
    return rv;
}

void yaml_freep(struct yaml **root)
{
    while (*root != NULL) {
        struct yaml *node = *root;
        *root = node->next;
        free(node->text);
        free(node->items);
        free(node->keys);
        free(node);
    }
}

static json_t *typed_integer(const char *s)
{
    bool negative = s[0] == '-';
    int base = 0;
    char *end;
    s += s[0] == '-' || s[0] == '+';
    if (s[0] == '0' && (s[1] == 'o' || s[1] == 'b'))
        base = s[1] == 'o' ? 8 : 2, s += 2;
    errno = 0;
    long long n = strtoll(s, &end, base);
    return isdigit((unsigned char)s[0]) && *end == '\0' && errno == 0
               ? json_integer(negative ? -n : n)
               : NULL;
}

json_t *yaml_typed(const char *text)
{
    static const char *const yes[] = {"true", "True", "TRUE", NULL};
    static const char *const no[] = {"false", "False", "FALSE", NULL};
    if (is_one_of(text, yes) || is_one_of(text, no))
        return json_boolean(is_one_of(text, yes));
    if (text[0] == '\0' || strchr("+-.0123456789", text[0]) == NULL)
        return json_string(text);
    CLEANUP(freep) char *digits = xstrdup(text);
    char *end = digits;
    for (const char *s = text; *s != '\0'; s++)
        if (*s != '_')
            *end++ = *s;
    *end = '\0';
    json_t *integer = typed_integer(digits);
    if (integer != NULL)
        return integer;
    double real = strtod(digits, &end);
    bool decimal = digits[strspn(digits, "+-.0123456789eE")] == '\0';
    return decimal && *end == '\0' && isfinite(real) ? json_real(real) : json_string(text);
}
