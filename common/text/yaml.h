/* yaml.h - one YAML document as a tree whose nodes know where they stand. libyaml parses; anchors,
 * aliases and `<<` are resolved here, so that they can be bounded.
 *
 * An alias is the very node it names, and is charged with all that is below it: whoever walks the
 * tree meets at most YAML_WEIGHT_MAX bytes and YAML_DEPTH_MAX levels, and no circle. */
#ifndef CLI_COMPOSE_YAML_H
#define CLI_COMPOSE_YAML_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

#define YAML_DEPTH_MAX     64
#define YAML_WEIGHT_MAX    ((size_t)16 << 20) /* texts, and YAML_NODE_WEIGHT for each node */
#define YAML_NODE_WEIGHT   64
#define YAML_KEY_BYTES_MAX 1024

enum yaml_kind { YAML_NULL, YAML_SCALAR, YAML_LIST, YAML_MAP };
enum yaml_tag { YAML_UNTAGGED, YAML_RESET, YAML_OVERRIDE };

struct yaml {
    enum yaml_kind kind;
    enum yaml_tag tag;
    int line, column; /* from 1 */
    char *text;       /* of a scalar: UTF-8 without NUL */
    bool plain;       /* not quoted: it may be a number or a boolean */
    size_t n;
    const struct yaml **items; /* of a list; the values of a map */
    const struct yaml **keys;  /* of a map: scalars, no two alike */

    size_t weight;
    int height;
    struct yaml *next; /* the root owns all nodes, by this chain */
};

/* `file` is for messages: ERR_INVALID says "file:line:column: why". Text without a document is a
 * YAML_NULL. The root is the caller's. */
int yaml_parse(const char *file, const char *text, size_t len, struct yaml **ret, struct err *e);
/* The same as Compose reads a file: the root is the list of its documents, and a node may have the
 * tag !reset or !override. */
int yaml_parse_compose(const char *file, const char *text, size_t len, struct yaml **ret,
                       struct err *e);
void yaml_freep(struct yaml **root);

/* What a plain scalar is to docker's reader: a boolean, an integer (0x1f, 0o17, 017, 1_000), a
 * real, or else a string. A new value. */
json_t *yaml_typed(const char *text);

/* A new value in which scalars stay strings: a key may be named 2024. */
json_t *yaml_to_json(const struct yaml *node);

/* Appends an object as a document in block style. */
void yaml_write(struct buf *out, const json_t *object);

#endif
