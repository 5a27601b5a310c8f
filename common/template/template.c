/* template.c - runs a parsed template. See template.h. */
#include "common/template/template.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/template/template_ast.h"

#define ITEM_BYTES    32  /* what an item of a list or object counts as */
#define VARIABLES_MAX 256 /* in scope at once: each is a step of recursion */

/* Variables form a chain, innermost first; they live on the stack of the blocks that set them. */
struct variable {
    const char *name;
    json_t *value;
    struct variable *outer;
};

struct run {
    struct buf *out;
    const struct template_use *use;
    size_t work;
    int variables;
    struct err *err;
};

static int spend(struct run *r, size_t bytes)
{
    size_t max = r->use->work_max != 0 ? r->use->work_max : TEMPLATE_WORK_MAX;
    r->work += bytes;
    return r->work <= max
               ? 0
               : err_set(r->err, ERR_LIMIT, "template: it processes more than %zu bytes", max);
}

static size_t size_of(const json_t *v)
{
    return 1 + json_string_length(v) + ITEM_BYTES * (json_array_size(v) + json_object_size(v));
}

static json_t *eval(struct run *r, const struct expr *x, json_t *dot, const struct variable *vars);

static json_t *no_such_field(const struct run *r, const json_t *in, const char *name)
{
    struct buf known = {0};
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)in, key, value)
        buf_addf(&known, "%s.%s", known.len > 0 ? ", " : "", key);
    (void)err_set(r->err, ERR_INVALID, "template: there is no field .%s here; available fields: %s",
                  name, known.len > 0 ? buf_str(&known) : "none");
    buf_done(&known);
    return NULL;
}

/* Follows ".A.B" from `v`, which is taken over; a new reference or NULL. */
static json_t *follow(const struct run *r, json_t *v, const char *fields)
{
    CLEANUP(json_decrefp) json_t *at = v;
    for (const char *p = fields; *p == '.';) {
        size_t n = strcspn(++p, ".");
        CLEANUP(freep) char *name = xstrndup(p, n);
        p += n;
        json_t *member = json_is_object(at) ? json_object_get(at, name) : NULL;
        if (member == NULL && r->use->missing == TEMPLATE_MISSING_IS_ERROR)
            return no_such_field(r, at, name);
        if (member == NULL && !json_is_object(at) && !json_is_null(at)) {
            (void)err_set(r->err, ERR_INVALID, "template: .%s: the value is not an object", name);
            return NULL;
        }
        if (member == NULL)
            member = json_get(at, name); /* Id for .ID: Docker is not of one mind */
        json_t *next = member != NULL ? json_incref(member) : json_null();
        json_decref(at);
        at = next;
    }
    return STEAL(at);
}

static json_t *look_up(struct run *r, const struct expr *x, const json_t *of)
{
    if (json_is_string(of))
        return x->lookup->get(r->use->arg, json_string_value(of), r->err);
    (void)err_set(r->err, ERR_INVALID, "template: %s expects a string", x->name);
    return NULL;
}

static json_t *call(struct run *r, const struct expr *x, json_t *const *args)
{
    if (x->lookup != NULL)
        return look_up(r, x, args[0]);
    const struct template_function *f = template_function_find(x->name, strlen(x->name));
    assert(f != NULL); /* the parser looked */
    return f->call(args, x->n_args, r->err);
}

static json_t *eval_call(struct run *r, const struct expr *x, json_t *dot,
                         const struct variable *vars)
{
    json_t **args = xcalloc(x->n_args + 1, sizeof(json_t *));
    json_t *result = NULL;
    size_t n = 0, bytes = 0;
    while (n < x->n_args && (args[n] = eval(r, x->args[n], dot, vars)) != NULL)
        bytes += size_of(args[n++]);
    if (n == x->n_args && spend(r, bytes) == 0)
        result = call(r, x, args);
    if (result != NULL && spend(r, size_of(result)) < 0)
        json_decref(STEAL(result));
    for (size_t i = 0; i < n; i++)
        json_decref(args[i]);
    free(args);
    return result;
}

/* A new reference, or NULL with the error set. */
static json_t *eval(struct run *r, const struct expr *x, json_t *dot, const struct variable *vars)
{
    switch (x->kind) {
    case EXPR_VALUE:
        return json_incref(x->literal);
    case EXPR_FIELD:
        return follow(r, json_incref(dot), x->text);
    case EXPR_GROUP: {
        json_t *v = eval(r, x->args[0], dot, vars);
        return v != NULL ? follow(r, v, x->text) : NULL;
    }
    case EXPR_VARIABLE:
        for (; vars != NULL; vars = vars->outer)
            if (strcmp(vars->name, x->name) == 0)
                return follow(r, json_incref(vars->value), x->text);
        (void)err_set(r->err, ERR_INVALID, "template: undefined variable %s", x->name);
        return NULL;
    case EXPR_CALL:
        return eval_call(r, x, dot, vars);
    }
    assert(!"unknown expression");
    return NULL;
}

static int run_list(struct run *r, const struct node *n, json_t *dot, struct variable *vars);

/* One turn of a range. */
static int run_turn(struct run *r, const struct node *n, json_t *key, json_t *item,
                    struct variable *vars)
{
    struct variable k = {.name = n->key_var, .value = key, .outer = vars};
    struct variable *outer = n->key_var != NULL ? &k : vars;
    struct variable v = {.name = n->val_var, .value = item, .outer = outer};
    return run_list(r, n->body, item, n->val_var != NULL ? &v : outer);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Go ranges over the keys of a map in sorted order. The array is the caller's, the keys are the
 * object's. */
static const char **sorted_keys(json_t *object)
{
    const char **keys = xcalloc(json_object_size(object) + 1, sizeof(*keys)), *key;
    size_t n = 0;
    json_t *value;
    json_object_foreach(object, key, value)
        keys[n++] = key;
    qsort(keys, n, sizeof(*keys), by_text);
    return keys;
}

static int run_range(struct run *r, const struct node *n, json_t *over, json_t *dot,
                     struct variable *vars)
{
    bool is_map = json_is_object(over);
    if (!is_map && !json_is_array(over) && !json_is_null(over))
        return err_set(r->err, ERR_INVALID, "template: range can't iterate over this value");
    size_t count = is_map ? json_object_size(over) : json_array_size(over);
    if (count == 0)
        return run_list(r, n->otherwise, dot, vars);
    if (spend(r, size_of(over)) < 0)
        return ERR_LIMIT;
    CLEANUP(freep) const char **keys = is_map ? sorted_keys(over) : NULL;
    for (size_t i = 0; i < count; i++) {
        CLEANUP(json_decrefp)
        json_t *key = is_map ? json_string(keys[i]) : json_integer((json_int_t)i);
        json_t *item = is_map ? json_object_get(over, keys[i]) : json_array_get(over, i);
        int rv = run_turn(r, n, key, item, vars);
        if (rv < 0)
            return rv;
    }
    return 0;
}

/* if, with and range. */
static int run_block(struct run *r, const struct node *n, json_t *dot, struct variable *vars)
{
    CLEANUP(json_decrefp) json_t *v = eval(r, n->expr, dot, vars);
    if (v == NULL)
        return r->err->code;
    if (n->kind == NODE_RANGE)
        return run_range(r, n, v, dot, vars);
    struct variable own = {.name = n->val_var, .value = v, .outer = vars};
    struct variable *scope = n->val_var != NULL ? &own : vars;
    if (!template_truth(v))
        return run_list(r, n->otherwise, dot, scope);
    return run_list(r, n->body, n->kind == NODE_WITH ? v : dot, scope);
}

static int print(struct run *r, const struct node *n, json_t *dot, const struct variable *vars)
{
    CLEANUP(json_decrefp) json_t *v = eval(r, n->expr, dot, vars);
    if (v == NULL)
        return r->err->code;
    size_t before = r->out->len;
    template_add_text(r->out, v);
    return spend(r, r->out->len - before);
}

/* `$x := ...` is seen by the rest of its list only. */
static int run_rest_with(struct run *r, const struct node *n, json_t *dot, struct variable *vars)
{
    CLEANUP(json_decrefp) json_t *v = eval(r, n->expr, dot, vars);
    struct variable own = {.name = n->val_var, .value = v, .outer = vars};
    if (v == NULL)
        return r->err->code;
    if (r->variables == VARIABLES_MAX)
        return err_set(r->err, ERR_LIMIT, "template: more than %d variables", VARIABLES_MAX);
    r->variables++;
    int rv = run_list(r, n->next, dot, &own);
    r->variables--;
    return rv;
}

static int run_list(struct run *r, const struct node *n, json_t *dot, struct variable *vars)
{
    for (; n != NULL; n = n->next) {
        int rv = spend(r, n->kind == NODE_TEXT ? strlen(n->text) : 1);
        if (rv == 0 && n->kind == NODE_SET)
            return run_rest_with(r, n, dot, vars);
        if (rv == 0 && n->kind == NODE_TEXT)
            buf_adds(r->out, n->text);
        else if (rv == 0)
            rv = n->kind == NODE_PRINT ? print(r, n, dot, vars) : run_block(r, n, dot, vars);
        if (rv < 0)
            return rv;
    }
    return 0;
}

int template_run(const struct template *t, const json_t *dot, const struct template_use *use,
                 struct buf *out, struct err *e)
{
    struct err local; /* our steps look at its code */
    struct run r = {.out = out, .use = use, .err = e != NULL ? e : &local};
    struct variable root = {.name = "$", .value = (json_t *)dot};
    return run_list(&r, t->first, (json_t *)dot, &root);
}
