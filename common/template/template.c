/* template.c - runs a parsed template. See template.h. */
#include "common/template/template.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/template/template_ast.h"
#include "common/text/compare.h"

#define TURN_BYTES    32 /* what a turn of a range over a number, or a template's call, counts as */
#define VARIABLES_MAX 256 /* in scope at once: they are searched one by one */

enum flow { FLOW_BREAK = 1, FLOW_CONTINUE };

struct variable {
    const char *name;
    json_t *value; /* a reference */
};

struct run {
    const struct template *template;
    struct buf *out;
    const struct template_use *use;
    size_t work;
    int depth;
    struct variable *variables;         /* a stack, the innermost last */
    size_t n_variables, first_variable; /* the first of the template that runs: its "$" */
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

static json_t *eval(struct run *r, const struct expr *x, json_t *dot);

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

static json_t *call(struct run *r, const struct expr *x, json_t *const *args, size_t n)
{
    if (x->lookup != NULL)
        return look_up(r, x, args[0]);
    const struct template_function *f = template_function_find(x->name, strlen(x->name));
    assert(f != NULL); /* the parser looked */
    return f->call(args, n, r->err);
}

/* `and` and `or` evaluate nothing behind the argument that decides. */
static bool is_decided(const struct expr *x, const json_t *arg)
{
    return strcmp(x->name, template_truth(arg) ? "or" : "and") == 0;
}

static json_t *eval_call(struct run *r, const struct expr *x, json_t *dot)
{
    json_t **args = xcalloc(x->n_args + 1, sizeof(json_t *));
    json_t *result = NULL;
    size_t n = 0;
    bool is_good = true;
    while (is_good && n < x->n_args && (n == 0 || !is_decided(x, args[n - 1]))) {
        args[n] = eval(r, x->args[n], dot);
        is_good = args[n] != NULL && spend(r, template_size_of(args[n])) == 0;
        n++;
    }
    if (is_good)
        result = call(r, x, args, n);
    if (result != NULL && spend(r, template_size_of(result)) < 0)
        json_decref(STEAL(result));
    for (size_t i = 0; i < n; i++)
        json_decref(args[i]);
    free(args);
    return result;
}

static struct variable *find_variable(const struct run *r, const char *name)
{
    for (size_t i = r->n_variables; i > r->first_variable; i--)
        if (strcmp(r->variables[i - 1].name, name) == 0)
            return &r->variables[i - 1];
    (void)err_set(r->err, ERR_INVALID, "template: undefined variable %s", name);
    return NULL;
}

/* A new reference, or NULL with the error set. */
static json_t *eval(struct run *r, const struct expr *x, json_t *dot)
{
    switch (x->kind) {
    case EXPR_VALUE:
        return json_incref(x->literal);
    case EXPR_FIELD:
        return follow(r, json_incref(dot), x->text);
    case EXPR_GROUP: {
        json_t *v = eval(r, x->args[0], dot);
        return v != NULL ? follow(r, v, x->text) : NULL;
    }
    case EXPR_VARIABLE: {
        const struct variable *v = find_variable(r, x->name);
        return v != NULL ? follow(r, json_incref(v->value), x->text) : NULL;
    }
    case EXPR_CALL:
        return eval_call(r, x, dot);
    }
    assert(!"unknown expression");
    return NULL;
}

static int run_list(struct run *r, const struct node *n, json_t *dot);

/* Variables go out of scope. */
static void drop_variables(struct run *r, size_t keep)
{
    while (r->n_variables > keep)
        json_decref(r->variables[--r->n_variables].value);
}

static int declare(struct run *r, const char *name, json_t *value)
{
    if (r->n_variables - r->first_variable > VARIABLES_MAX)
        return err_set(r->err, ERR_LIMIT, "template: more than %d variables", VARIABLES_MAX);
    r->variables = xreallocarray(r->variables, r->n_variables + 1, sizeof(*r->variables));
    r->variables[r->n_variables++] = (struct variable){name, json_incref(value)};
    return 0;
}

/* Gives one of the node's variables a value; `name` may be NULL. */
static int set(struct run *r, const struct node *n, const char *name, json_t *value)
{
    if (name == NULL)
        return 0;
    if (!n->assigns)
        return declare(r, name, value);
    struct variable *v = find_variable(r, name);
    if (v == NULL)
        return r->err->code;
    json_incref(value);
    json_decref(v->value);
    v->value = value;
    return 0;
}

/* One turn of a range. */
static int run_turn(struct run *r, const struct node *n, json_t *key, json_t *item)
{
    const size_t scope = r->n_variables;
    bool is_set = set(r, n, n->key_var, key) == 0 && set(r, n, n->val_var, item) == 0;
    int rv = is_set ? run_list(r, n->body, item) : r->err->code;
    drop_variables(r, scope);
    return rv;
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
    qsort(keys, n, sizeof(*keys), compare_texts);
    return keys;
}

static int run_range(struct run *r, const struct node *n, json_t *over, json_t *dot)
{
    bool is_map = json_is_object(over), is_count = json_is_integer(over) && n->key_var == NULL;
    if (!is_map && !is_count && !json_is_array(over) && !json_is_null(over))
        return err_set(r->err, ERR_INVALID, "template: range can't iterate over this value");
    size_t count = json_integer_value(over) > 0 ? (size_t)json_integer_value(over)
                                                : json_object_size(over) + json_array_size(over);
    if (count == 0)
        return set(r, n, n->val_var, over) < 0 ? r->err->code : run_list(r, n->otherwise, dot);
    if (spend(r, template_size_of(over)) < 0)
        return ERR_LIMIT;
    CLEANUP(freep) const char **keys = is_map ? sorted_keys(over) : NULL;
    int rv = 0;
    for (size_t i = 0; i < count && (rv == 0 || rv == FLOW_CONTINUE); i++) {
        CLEANUP(json_decrefp)
        json_t *key = is_map ? json_string(keys[i]) : json_integer((json_int_t)i);
        json_t *item = is_count ? key
                       : is_map ? json_object_get(over, keys[i])
                                : json_array_get(over, i);
        rv = is_count && spend(r, TURN_BYTES) < 0 ? ERR_LIMIT : run_turn(r, n, key, item);
    }
    return rv < 0 ? rv : 0;
}

/* A template sees no variable of its caller. */
static int run_template(struct run *r, const struct node *first, json_t *dot)
{
    const size_t callers = r->first_variable;
    r->first_variable = r->n_variables;
    int rv = declare(r, "$", dot) < 0 ? r->err->code : run_list(r, first, dot);
    drop_variables(r, r->first_variable);
    r->first_variable = callers;
    return rv;
}

static int run_defined(struct run *r, const char *name, json_t *dot)
{
    const struct node *defined = map_gets(&r->template->defined, name);
    if (defined == NULL)
        return err_set(r->err, ERR_INVALID, "template: there is no {{define \"%.100s\"}}", name);
    return spend(r, TURN_BYTES + strlen(name)) < 0 ? ERR_LIMIT
                                                   : run_template(r, defined->body, dot);
}

/* if, with and range. */
static int run_block(struct run *r, const struct node *n, json_t *v, json_t *dot)
{
    const size_t scope = r->n_variables;
    int rv = n->kind == NODE_RANGE ? run_range(r, n, v, dot) : set(r, n, n->val_var, v);
    if (rv == 0 && n->kind != NODE_RANGE)
        rv = template_truth(v) ? run_list(r, n->body, n->kind == NODE_WITH ? v : dot)
                               : run_list(r, n->otherwise, dot);
    drop_variables(r, scope);
    return rv;
}

static int run_node(struct run *r, const struct node *n, json_t *dot)
{
    CLEANUP(json_decrefp) json_t *v = n->expr != NULL ? eval(r, n->expr, dot) : json_null();
    const size_t before = r->out->len;
    if (v == NULL)
        return r->err->code;
    switch (n->kind) {
    case NODE_TEXT:
        buf_adds(r->out, n->text);
        return 0;
    case NODE_PRINT:
        template_add_text(r->out, v);
        return spend(r, r->out->len - before);
    case NODE_SET:
        return set(r, n, n->val_var, v);
    case NODE_TEMPLATE:
        return run_defined(r, n->text, v);
    case NODE_BREAK:
        return FLOW_BREAK;
    case NODE_CONTINUE:
        return FLOW_CONTINUE;
    default:
        return run_block(r, n, v, dot);
    }
}

/* Returns 0, an error, or an enum flow for the range around it. */
static int run_list(struct run *r, const struct node *n, json_t *dot)
{
    if (r->depth > TEMPLATE_BLOCKS_MAX)
        return err_set(r->err, ERR_LIMIT, "template: templates are nested too deeply");
    const size_t scope = r->n_variables;
    int rv = 0;
    r->depth++;
    for (; rv == 0 && n != NULL; n = n->next)
        rv = spend(r, n->kind == NODE_TEXT && n->text[0] != '\0' ? strlen(n->text) : 1) < 0
                 ? ERR_LIMIT
                 : run_node(r, n, dot);
    r->depth--;
    drop_variables(r, scope);
    return rv;
}

int template_run(const struct template *t, const json_t *dot, const struct template_use *use,
                 struct buf *out, struct err *e)
{
    struct err local; /* our steps look at its code */
    struct run r = {.template = t, .out = out, .use = use, .err = e != NULL ? e : &local};
    int rv = run_template(&r, t->first, (json_t *)dot);
    free(r.variables);
    return rv;
}
