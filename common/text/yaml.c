/* yaml.c - see yaml.h. */
#include "common/text/yaml.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdint.h>
#include <string.h>
#include <yaml.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/utf8.h"

#define TAG_DIRECTIVES_MAX 200

struct parse {
    const char *file, *text;
    yaml_parser_t parser;
    yaml_event_t event; /* the one looked at */
    int line, column;   /* what an error is about */
    json_t *anchors;    /* name -> the address of its node */
    struct yaml *nodes;
    struct yaml *documents; /* of yaml_parse_compose(); else NULL */
    size_t weight;
};

static int read_node(struct parse *p, int depth, const struct yaml **ret, struct err *e);

static int wrong(const struct parse *p, const char *why, const char *what, struct err *e)
{
    (void)err_set(e, ERR_INVALID, "%s:%d:%d: %s%s", p->file, p->line, p->column, why, what);
    return ERR_INVALID;
}

static void point_at_mark(struct parse *p, yaml_mark_t mark)
{
    p->line = (int)mark.line + 1, p->column = (int)mark.column + 1;
}

static void point_at_byte(struct parse *p, size_t offset)
{
    p->line = p->column = 1;
    for (size_t i = 0; i < offset; i++) {
        if (p->text[i] == '\n')
            p->line++, p->column = 1;
        else if (((unsigned char)p->text[i] & 0xc0) != 0x80) /* a character begins */
            p->column++;
    }
}

static int no_yaml(struct parse *p, struct err *e)
{
    const yaml_parser_t *y = &p->parser;
    CLEANUP(buf_done) struct buf why = {0};
    if (y->error == YAML_READER_ERROR)
        point_at_byte(p, y->problem_offset);
    else
        point_at_mark(p, y->problem_mark);
    buf_adds(&why, y->problem != NULL ? y->problem : "out of memory");
    if (y->context != NULL) /* where the quote or the bracket was opened, say */
        buf_addf(&why, " (%s at %zu:%zu)", y->context, y->context_mark.line + 1,
                 y->context_mark.column + 1);
    return wrong(p, "invalid YAML: ", buf_str(&why), e);
}

static int advance(struct parse *p, struct err *e)
{
    yaml_event_delete(&p->event);
    if (!yaml_parser_parse(&p->parser, &p->event))
        return no_yaml(p, e);
    point_at_mark(p, p->event.start_mark);
    return 0;
}

/* libyaml's time grows with the square of the depth of [ and {. It reads at most 1024 characters
 * ahead of its events, so to stop asking for them here bounds that, too. */
static int charge(struct parse *p, size_t weight, int depth, struct err *e)
{
    p->weight += weight;
    if (depth > YAML_DEPTH_MAX)
        return wrong(p, "nested deeper than 64 levels", "", e);
    if (p->weight > YAML_WEIGHT_MAX)
        return wrong(p, "the file is larger than 16 MiB after its aliases are expanded", "", e);
    return 0;
}

static int read_alias(struct parse *p, int depth, const struct yaml **ret, struct err *e)
{
    const char *name = (const char *)p->event.data.alias.anchor;
    *ret = (const struct yaml *)(intptr_t)json_integer_value(json_object_get(p->anchors, name));
    if (*ret == NULL)
        return wrong(p, "the alias does not refer to an earlier, complete anchor: *", name, e);
    return charge(p, (*ret)->weight, depth + (*ret)->height, e);
}

/* What may stand before a node: "&anchor !tag". Borrowed from the event; NULL where there is none.
 */
struct properties {
    const yaml_char_t *anchor, *tag;
};

static struct properties properties_of(const yaml_event_t *v)
{
    if (v->type == YAML_SCALAR_EVENT)
        return (struct properties){v->data.scalar.anchor, v->data.scalar.tag};
    if (v->type == YAML_SEQUENCE_START_EVENT)
        return (struct properties){v->data.sequence_start.anchor, v->data.sequence_start.tag};
    assert(v->type == YAML_MAPPING_START_EVENT);
    return (struct properties){v->data.mapping_start.anchor, v->data.mapping_start.tag};
}

static int read_tag(struct parse *p, const char *tag, struct yaml *node, struct err *e)
{
    static const char *const harmless[] = {"map",  "seq",  "int",   "float",
                                           "bool", "null", "merge", NULL};
    static const char core[] = "tag:yaml.org,2002:";
    node->plain = true;
    if (tag != NULL && p->documents != NULL)
        node->tag = strcmp(tag, "!reset") == 0      ? YAML_RESET
                    : strcmp(tag, "!override") == 0 ? YAML_OVERRIDE
                                                    : YAML_UNTAGGED;
    if (tag == NULL || node->tag != YAML_UNTAGGED)
        return 0;
    const char *name = strncmp(tag, core, strlen(core)) == 0 ? tag + strlen(core) : "";
    node->plain = strcmp(name, "str") != 0;
    if (node->plain && !strv_has(harmless, name))
        return wrong(p, "this tag is not supported, write the value without it: ", tag, e);
    return 0;
}

static int read_scalar(struct parse *p, struct yaml *node, struct err *e)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL", NULL};
    node->text = xstrdup((const char *)p->event.data.scalar.value);
    node->plain = node->plain && p->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    node->kind = node->plain && strv_has(nulls, node->text) ? YAML_NULL : YAML_SCALAR;
    if (strlen(node->text) != p->event.data.scalar.length)
        return wrong(p, "an escape sequence puts a NUL byte into this string", "", e);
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
        if (p->event.type == YAML_SEQUENCE_END_EVENT)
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
        if (p->event.type == YAML_MAPPING_END_EVENT)
            return merged != NULL ? merge_into(p, map, seen, merge_key, merged, e) : 0;
        if (read_node(p, depth + 1, &key, e) < 0)
            break;
        if (key->text == NULL || strlen(key->text) > YAML_KEY_BYTES_MAX)
            return wrong(p, "a key must be a string of at most 1024 bytes", "", e);
        if (json_object_get(seen, key->text) != NULL)
            return wrong(p, "duplicate key: ", key->text, e);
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
    yaml_event_type_t type = p->event.type;
    if (type == YAML_ALIAS_EVENT)
        return read_alias(p, depth, ret, e);

    struct yaml *node = xcalloc(1, sizeof(*node));
    *node = (struct yaml){.line = p->line, .column = p->column, .next = p->nodes};
    p->nodes = node;
    size_t before = p->weight;
    struct properties has = properties_of(&p->event);
    CLEANUP(freep) char *anchor = has.anchor != NULL ? xstrdup((const char *)has.anchor) : NULL;
    if (charge(p, YAML_NODE_WEIGHT, depth, e) < 0 ||
        read_tag(p, (const char *)has.tag, node, e) < 0)
        return ERR_INVALID;
    int rv = type == YAML_SCALAR_EVENT           ? read_scalar(p, node, e)
             : type == YAML_SEQUENCE_START_EVENT ? read_list(p, node, depth, e)
                                                 : read_map(p, node, depth, e);
    node->weight = p->weight - before;
    if (anchor != NULL)
        json_object_set_new(p->anchors, anchor, json_integer((intptr_t)node));
    *ret = node;
    return rv;
}

static int read_stream(struct parse *p, struct err *e)
{
    while (advance(p, e) == 0) {
        const struct yaml *root;
        if (p->event.type == YAML_STREAM_END_EVENT)
            return 0;
        if (p->event.type != YAML_DOCUMENT_START_EVENT)
            continue;
        bool first = p->nodes == NULL;
        if (advance(p, e) < 0 || read_node(p, 1, &root, e) < 0)
            break;
        p->line = root->line, p->column = root->column;
        if (p->documents != NULL)
            add(p->documents, NULL, root);
        else if (!first && root->kind != YAML_NULL)
            return wrong(p, "the file has a second YAML document: put each in its own file", "", e);
    }
    return ERR_INVALID;
}

/* libyaml compares each %TAG with all before it, and gives no event until it has read the last: so
 * they are counted here, wherever a line might begin. That takes UTF-8; libyaml would read UTF-16.
 */
static int check_bytes(struct parse *p, size_t len, struct err *e)
{
    static const char directive[] = "%TAG";
    const char *text = p->text;
    int directives = 0;
    for (size_t i = 0, n; i < len; i += n) {
        n = utf8_char(text + i, len - i);
        if (n == 0 || text[i] == '\0') {
            point_at_byte(p, i);
            return wrong(p, "the file contains a NUL byte or invalid UTF-8", "", e);
        }
        if (len - i >= strlen(directive) && memcmp(text + i, directive, strlen(directive)) == 0 &&
            (i == 0 || !isprint((unsigned char)text[i - 1])) && ++directives > TAG_DIRECTIVES_MAX) {
            point_at_byte(p, i);
            return wrong(p, "more than 200 lines begin with ", directive, e);
        }
    }
    return 0;
}

static int parse(const char *file, const char *text, size_t len, bool is_compose, struct yaml **ret,
                 struct err *e)
{
    struct parse p = {.file = file, .text = len > 0 ? text : ""};
    if (check_bytes(&p, len, e) < 0)
        return ERR_INVALID;
    if (!yaml_parser_initialize(&p.parser))
        return err_set(e, ERR_INTERNAL, "%s: out of memory for the YAML parser", file);
    yaml_parser_set_input_string(&p.parser, (const unsigned char *)p.text, len);
    p.anchors = json_object();
    if (is_compose) {
        p.nodes = p.documents = xcalloc(1, sizeof(*p.documents));
        p.documents->kind = YAML_LIST;
    }
    int rv = read_stream(&p, e);
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.parser);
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

int yaml_parse(const char *file, const char *text, size_t len, struct yaml **ret, struct err *e)
{
    return parse(file, text, len, false, ret, e);
}

int yaml_parse_compose(const char *file, const char *text, size_t len, struct yaml **ret,
                       struct err *e)
{
    return parse(file, text, len, true, ret, e);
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
    if (strv_has(yes, text) || strv_has(no, text))
        return json_boolean(strv_has(yes, text));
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

/* The reader bounds the depth. */
json_t *yaml_to_json(const struct yaml *node)
{
    if (node->kind == YAML_NULL)
        return json_null();
    if (node->kind == YAML_SCALAR)
        return json_string(node->text);
    json_t *j = node->kind == YAML_LIST ? json_array() : json_object();
    for (size_t i = 0; i < node->n; i++)
        if (node->kind == YAML_LIST)
            json_array_append_new(j, yaml_to_json(node->items[i]));
        else
            json_object_set_new(j, node->keys[i]->text, yaml_to_json(node->items[i]));
    return j;
}
