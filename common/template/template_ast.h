/* template_ast.h - what template_parse.c makes and template.c runs. */
#ifndef COMMON_TEMPLATE_AST_H
#define COMMON_TEMPLATE_AST_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"
#include "common/map.h"
#include "common/template/template.h"

#define TEMPLATE_DEPTH_MAX  32  /* of an expression */
#define TEMPLATE_BLOCKS_MAX 256 /* inside each other; each `else if` and `template` counts */

enum expr_kind {
    EXPR_FIELD,    /* text: ".A.B" of dot; "" is dot itself */
    EXPR_VARIABLE, /* name: "$x", text: ".A.B" behind it */
    EXPR_VALUE,    /* literal */
    EXPR_CALL,     /* name, args */
    EXPR_GROUP,    /* args[0], then the fields in text: (index .A 0).B */
};

struct expr {
    enum expr_kind kind;
    char *name;
    char *text;
    json_t *literal;
    struct expr **args;
    size_t n_args;
    const struct template_lookup *lookup; /* EXPR_CALL: the caller's; NULL: one of our functions */
};

enum node_kind {
    NODE_TEXT,
    NODE_PRINT,
    NODE_SET,
    NODE_IF,
    NODE_RANGE,
    NODE_WITH,
    NODE_TEMPLATE,
    NODE_BREAK,
    NODE_CONTINUE
};

struct node {
    enum node_kind kind;
    char *text;              /* NODE_TEXT; the name of a NODE_TEMPLATE */
    char *key_var, *val_var; /* "$k", "$v" of `range $k, $v := ...` and of `$v := ...`, or NULL */
    bool assigns;            /* with `=`: the variables exist already */
    struct expr *expr;       /* a NODE_TEMPLATE may have none */
    struct node *body, *otherwise; /* first of a list */
    struct node *next;
};

struct template
{
    struct node *first;
    struct map defined; /* by name: a node whose body is that template */
};

void expr_free(struct expr *x);
void node_free(struct node *n); /* and all behind it */

/* A function: args[0..n) are borrowed, the result is a new reference; NULL with `e` set. */
struct template_function {
    const char *name;
    size_t args_min, args_max;
    json_t *(*call)(json_t *const *args, size_t n, struct err *e);
};
const struct template_function *template_function_find(const char *name, size_t len);

/* What it costs to work through a value, in bytes. */
size_t template_size_of(const json_t *v);
/* Go's idea of true: not false, 0, "", nil or empty. */
bool template_truth(const json_t *v);
/* Appends a value as Go's fmt prints it with %v. */
void template_add_text(struct buf *b, const json_t *v);

#endif
