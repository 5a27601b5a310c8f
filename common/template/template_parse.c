/* template_parse.c - text to tree, by recursive descent. See template.h and template_ast.h. */
#include <assert.h>
#include <ctype.h>
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/template/template_ast.h"
#include "common/template/template_text.h"

struct parser {
    const char *start, *p;
    const char *action_end;    /* the "}}" or " -}}" of the action being read */
    bool trim_next;            /* the action before ended with -}} */
    int depth, blocks, ranges; /* how many parentheses, blocks and ranges are open */
    struct map *defined;
    const struct template_lookup *lookups;
    struct err *err;
};

void expr_free(struct expr *x)
{
    if (x == NULL)
        return;
    for (size_t i = 0; i < x->n_args; i++)
        expr_free(x->args[i]);
    free(x->args);
    free(x->name);
    free(x->text);
    json_decref(x->literal);
    free(x);
}

static void expr_freep(struct expr **x)
{
    expr_free(*x);
}

void node_free(struct node *n)
{
    while (n != NULL) {
        struct node *next = n->next;
        free(n->text);
        free(n->key_var);
        free(n->val_var);
        expr_free(n->expr);
        node_free(n->body);
        node_free(n->otherwise);
        free(n);
        n = next;
    }
}

static void node_freep(struct node **n)
{
    node_free(*n);
}

static void free_definition(void *n)
{
    node_free(n);
}

void template_free(struct template *t)
{
    if (t == NULL)
        return;
    node_free(t->first);
    map_done(&t->defined, free_definition);
    free(t);
}

void template_freep(struct template **t)
{
    template_free(*t);
}

static int bad(const struct parser *ps, const char *what)
{
    return err_set(ps->err, ERR_INVALID, "template, character %zu: %s", ps->p - ps->start + 1,
                   what);
}

/* ---- expressions; ps->p is inside an action ---- */

static void skip_space(struct parser *ps)
{
    while (ps->p < ps->action_end && isspace((unsigned char)*ps->p))
        ps->p++;
}

static bool at_end(struct parser *ps)
{
    skip_space(ps);
    return ps->p >= ps->action_end;
}

static bool is_word(char c)
{
    return isalnum((unsigned char)c) || c == '_' || (c & 0x80) != 0;
}

static char *take_word(struct parser *ps)
{
    const char *from = ps->p;
    while (ps->p < ps->action_end && is_word(*ps->p))
        ps->p++;
    return xstrndup(from, (size_t)(ps->p - from));
}

/* ".A.B.C", as it stands. */
static char *take_fields(struct parser *ps)
{
    const char *from = ps->p;
    while (ps->p + 1 < ps->action_end && ps->p[0] == '.' && is_word(ps->p[1])) {
        ps->p++;
        while (ps->p < ps->action_end && is_word(*ps->p))
            ps->p++;
    }
    return xstrndup(from, (size_t)(ps->p - from));
}

static struct expr *new_expr(enum expr_kind kind)
{
    struct expr *x = xcalloc(1, sizeof(*x));
    x->kind = kind;
    return x;
}

static void add_arg(struct expr *x, struct expr *arg)
{
    x->args = xreallocarray(x->args, x->n_args + 1, sizeof(*x->args));
    x->args[x->n_args++] = arg;
}

static int parse_literal(struct parser *ps, struct expr **ret)
{
    const char *why;
    json_t *literal = template_read_literal(&ps->p, ps->action_end, &why);
    if (literal == NULL)
        return bad(ps, why);
    *ret = new_expr(EXPR_VALUE);
    (*ret)->literal = literal;
    return 0;
}

static int parse_pipeline(struct parser *ps, struct expr **ret);

static int parse_group(struct parser *ps, struct expr **ret)
{
    CLEANUP(expr_freep) struct expr *inner = NULL;
    ps->p++;
    if (++ps->depth > TEMPLATE_DEPTH_MAX)
        return bad(ps, "nested too deeply");
    if (parse_pipeline(ps, &inner) < 0)
        return ERR_INVALID;
    ps->depth--;
    if (at_end(ps) || *ps->p != ')')
        return bad(ps, "a ) is missing");
    ps->p++;
    *ret = new_expr(EXPR_GROUP);
    (*ret)->text = take_fields(ps);
    add_arg(*ret, STEAL(inner));
    return 0;
}

static const struct template_lookup *find_lookup(const struct parser *ps, const char *name)
{
    for (const struct template_lookup *l = ps->lookups; l != NULL && l->name != NULL; l++)
        if (strcmp(l->name, name) == 0)
            return l;
    return NULL;
}

static int parse_name(struct parser *ps, struct expr **ret)
{
    CLEANUP(freep) char *word = take_word(ps);
    bool is_true = strcmp(word, "true") == 0;
    if (is_true || strcmp(word, "false") == 0 || strcmp(word, "nil") == 0) {
        *ret = new_expr(EXPR_VALUE);
        (*ret)->literal = word[0] == 'n' ? json_null() : json_boolean(is_true);
        return 0;
    }
    const struct template_lookup *lookup = find_lookup(ps, word);
    if (lookup == NULL && template_function_find(word, strlen(word)) == NULL)
        return err_set(ps->err, ERR_INVALID, "template: function \"%s\" is not defined", word);
    *ret = new_expr(EXPR_CALL);
    (*ret)->lookup = lookup;
    (*ret)->name = STEAL(word);
    return 0;
}

static int parse_operand(struct parser *ps, struct expr **ret)
{
    skip_space(ps);
    char c = *ps->p;
    if (strchr("\"`'+-", c) != NULL || isdigit((unsigned char)ps->p[c == '.']))
        return parse_literal(ps, ret);
    if (c == '(')
        return parse_group(ps, ret);
    if (c == '$') {
        const char *from = ps->p++;
        free(take_word(ps));
        *ret = new_expr(EXPR_VARIABLE);
        (*ret)->name = xstrndup(from, (size_t)(ps->p - from));
        (*ret)->text = take_fields(ps);
        return 0;
    }
    if (c == '.') {
        *ret = new_expr(EXPR_FIELD);
        (*ret)->text = take_fields(ps);
        if ((*ret)->text[0] == '\0')
            ps->p++; /* dot alone */
        return 0;
    }
    if (isalpha((unsigned char)c))
        return parse_name(ps, ret);
    return bad(ps, "unexpected character");
}

static int check_call(const struct parser *ps, const struct expr *x)
{
    if (x->kind != EXPR_CALL)
        return 0;
    const struct template_function *f = template_function_find(x->name, strlen(x->name));
    if (x->lookup != NULL ? x->n_args != 1 : x->n_args < f->args_min || x->n_args > f->args_max)
        return err_set(ps->err, ERR_INVALID, "template: wrong number of arguments for %s: %zu",
                       x->name, x->n_args);
    return 0;
}

/* An operand, or a function and its arguments. */
static int parse_command(struct parser *ps, struct expr **ret)
{
    CLEANUP(expr_freep) struct expr *first = NULL;
    if (at_end(ps))
        return bad(ps, "a value is missing");
    if (parse_operand(ps, &first) < 0)
        return ERR_INVALID;
    while (!at_end(ps) && *ps->p != '|' && *ps->p != ')') {
        struct expr *arg = NULL;
        if (first->kind != EXPR_CALL)
            return bad(ps, "only a function takes arguments");
        /* A function among the arguments has none of its own. */
        if (parse_operand(ps, &arg) < 0 || check_call(ps, arg) < 0) {
            expr_free(arg);
            return ERR_INVALID;
        }
        add_arg(first, arg);
    }
    *ret = STEAL(first);
    return 0;
}

/* a | f x | g: each value becomes the last argument of the next function. */
static int parse_pipeline(struct parser *ps, struct expr **ret)
{
    CLEANUP(expr_freep) struct expr *value = NULL;
    if (parse_command(ps, &value) < 0)
        return ERR_INVALID;
    for (int length = 0; !at_end(ps) && *ps->p == '|'; length++) {
        struct expr *next = NULL;
        if (length == TEMPLATE_DEPTH_MAX)
            return bad(ps, "nested too deeply");
        if (check_call(ps, value) < 0)
            return ERR_INVALID;
        ps->p++;
        if (parse_command(ps, &next) < 0)
            return ERR_INVALID;
        if (next->kind != EXPR_CALL) {
            expr_free(next);
            return bad(ps, "expected a function after |");
        }
        add_arg(next, value);
        value = next;
    }
    if (check_call(ps, value) < 0)
        return ERR_INVALID;
    *ret = STEAL(value);
    return 0;
}

/* ---- actions ---- */

/* `$k, $v := `, `$v := ` or `$v = ` in front of a pipeline; leaves ps->p alone if there is none. */
static void parse_variables(struct parser *ps, struct node *n)
{
    const char *from = ps->p;
    char *names[2] = {NULL, NULL};
    int count = 0;
    while (count < 2 && !at_end(ps) && *ps->p == '$') {
        const char *name = ps->p++;
        free(take_word(ps));
        names[count++] = xstrndup(name, (size_t)(ps->p - name));
        if (at_end(ps) || *ps->p != ',')
            break;
        ps->p++;
    }
    skip_space(ps);
    const char *op = ps->p;
    if (count > 0 && op + 1 < ps->action_end && (strncmp(op, ":=", 2) == 0 || *op == '=')) {
        n->assigns = *op == '=';
        ps->p += n->assigns ? 1 : 2;
        n->key_var = count == 2 ? STEAL(names[0]) : NULL;
        n->val_var = count == 2 ? STEAL(names[1]) : STEAL(names[0]);
    } else {
        ps->p = from;
    }
    free(names[0]);
    free(names[1]);
}

/* Where the action ends: at the first "}}" outside a string, a character and a comment. */
static const char *find_close(const char *p)
{
    const char *first = p + strspn(p, "- \t\r\n");
    if (strncmp(first, "/*", 2) == 0 && (p = strstr(first + 2, "*/")) == NULL)
        return NULL;
    for (char quote = 0; *p != '\0'; p++) {
        if (quote != 0) {
            if (*p == '\\' && quote != '`' && p[1] != '\0')
                p++;
            else if (*p == quote)
                quote = 0;
        } else if (*p == '"' || *p == '`' || *p == '\'') {
            quote = *p;
        } else if (p[0] == '}' && p[1] == '}') {
            return p;
        }
    }
    return NULL;
}

/* Moves behind "{{" and its "-"; sets action_end. The text before is trimmed by the caller. */
static int open_action(struct parser *ps)
{
    ps->p += 2;
    const char *close = find_close(ps->p);
    if (close == NULL)
        return bad(ps, "{{ without }}");
    ps->action_end = close;
    if (ps->p[0] == '-' && isspace((unsigned char)ps->p[1]))
        ps->p++;
    if (close - ps->p >= 2 && close[-1] == '-' && isspace((unsigned char)close[-2])) {
        ps->action_end = close - 1;
        ps->trim_next = true;
    }
    return 0;
}

static int close_action(struct parser *ps)
{
    if (!at_end(ps))
        return bad(ps, "unexpected text in an action");
    ps->p = ps->action_end + (*ps->action_end == '-' ? 3 : 2);
    return 0;
}

static bool take_keyword(struct parser *ps, const char *word)
{
    size_t n = strlen(word);
    skip_space(ps);
    if (strncmp(ps->p, word, n) != 0 || is_word(ps->p[n]) || ps->p + n > ps->action_end)
        return false;
    ps->p += n;
    return true;
}

static struct node *take_text(struct parser *ps)
{
    const char *from = ps->p;
    const char *open = strstr(from, "{{");
    const char *to = open != NULL ? open : from + strlen(from);
    ps->p = to;
    if (ps->trim_next)
        while (from < to && isspace((unsigned char)*from))
            from++;
    ps->trim_next = false;
    if (open != NULL && open[2] == '-' && isspace((unsigned char)open[3]))
        while (to > from && isspace((unsigned char)to[-1]))
            to--;
    if (from == to)
        return NULL;
    struct node *n = xcalloc(1, sizeof(*n));
    n->text = xstrndup(from, (size_t)(to - from));
    return n;
}

enum list_end { END_OF_TEXT, END_KEYWORD, END_ELSE };
static int parse_list(struct parser *ps, struct node **ret, enum list_end *ret_end);

/* The keyword of an if, range or with was taken; reads its pipeline, bodies and end. */
static int parse_block(struct parser *ps, struct node *n)
{
    enum list_end end;
    if (++ps->blocks > TEMPLATE_BLOCKS_MAX)
        return bad(ps, "nested too deeply");
    parse_variables(ps, n);
    ps->ranges += n->kind == NODE_RANGE;
    if (parse_pipeline(ps, &n->expr) < 0 || close_action(ps) < 0 ||
        parse_list(ps, &n->body, &end) < 0)
        return ERR_INVALID;
    ps->ranges -= n->kind == NODE_RANGE;
    bool is_else_if = end == END_ELSE && take_keyword(ps, "if");
    if (is_else_if || (end == END_ELSE && take_keyword(ps, "with"))) { /* its end is ours too */
        n->otherwise = xcalloc(1, sizeof(*n->otherwise));
        n->otherwise->kind = is_else_if ? NODE_IF : NODE_WITH;
        int rv = parse_block(ps, n->otherwise);
        ps->blocks--;
        return rv;
    }
    if (end == END_ELSE && (close_action(ps) < 0 || parse_list(ps, &n->otherwise, &end) < 0))
        return ERR_INVALID;
    if (end != END_KEYWORD)
        return bad(ps, end == END_ELSE ? "a second {{else}}" : "{{end}} is missing");
    ps->blocks--;
    return close_action(ps);
}

/* What follows the keywords template, block and define: a name, and perhaps a pipeline. */
static int parse_template_head(struct parser *ps, struct node *n)
{
    CLEANUP(expr_freep) struct expr *name = NULL;
    if (at_end(ps) || (*ps->p != '"' && *ps->p != '`'))
        return bad(ps, "expected the name of a template, in quotes");
    if (parse_literal(ps, &name) < 0)
        return ERR_INVALID;
    n->kind = NODE_TEMPLATE;
    n->text = xstrdup(json_string_value(name->literal));
    return !at_end(ps) && parse_pipeline(ps, &n->expr) < 0 ? ERR_INVALID : close_action(ps);
}

static bool is_blank(const struct node *n)
{
    while (n != NULL && n->kind == NODE_TEXT && n->text[strspn(n->text, " \t\r\n")] == '\0')
        n = n->next;
    return n == NULL;
}

/* The body of a define or block. As in Go, a blank one gives way to another of its name. */
static int parse_definition(struct parser *ps, const char *name)
{
    CLEANUP(node_freep) struct node *made = xcalloc(1, sizeof(*made));
    enum list_end end;
    const int ranges = ps->ranges;
    if (++ps->blocks > TEMPLATE_BLOCKS_MAX)
        return bad(ps, "nested too deeply");
    ps->ranges = 0;
    if (parse_list(ps, &made->body, &end) < 0)
        return ERR_INVALID;
    if (end != END_KEYWORD)
        return bad(ps, "{{end}} is missing");
    ps->ranges = ranges;
    ps->blocks--;
    const struct node *before = map_gets(ps->defined, name);
    if (before == NULL || is_blank(before->body))
        node_free(map_sets(ps->defined, name, STEAL(made)));
    else if (!is_blank(made->body))
        return err_set(ps->err, ERR_INVALID, "template: \"%.100s\" is defined twice", name);
    return close_action(ps);
}

/* It leaves an empty text in its place. */
static int parse_define(struct parser *ps, struct node *n)
{
    if (ps->blocks > 0)
        return bad(ps, "{{define}} inside a block");
    if (parse_template_head(ps, n) < 0 || parse_definition(ps, n->text) < 0)
        return ERR_INVALID;
    n->kind = NODE_TEXT;
    n->text[0] = '\0';
    return n->expr == NULL ? 0 : bad(ps, "{{define}} takes only a name");
}

static int parse_action(struct parser *ps, struct node *n)
{
    static const char *const keywords[] = {[NODE_IF] = "if",       [NODE_RANGE] = "range",
                                           [NODE_WITH] = "with",   [NODE_TEMPLATE] = "template",
                                           [NODE_BREAK] = "break", [NODE_CONTINUE] = "continue"};
    if (take_keyword(ps, "define"))
        return parse_define(ps, n);
    if (take_keyword(ps, "block"))
        return parse_template_head(ps, n) < 0 ? ERR_INVALID : parse_definition(ps, n->text);
    n->kind = NODE_PRINT;
    for (size_t i = NODE_IF; n->kind == NODE_PRINT && i < ARRAY_SIZE(keywords); i++)
        if (take_keyword(ps, keywords[i]))
            n->kind = (enum node_kind)i;
    switch (n->kind) {
    case NODE_PRINT:
        parse_variables(ps, n);
        if (n->val_var != NULL)
            n->kind = NODE_SET;
        return parse_pipeline(ps, &n->expr) < 0 ? ERR_INVALID : close_action(ps);
    case NODE_TEMPLATE:
        return parse_template_head(ps, n);
    case NODE_BREAK:
    case NODE_CONTINUE:
        return ps->ranges > 0 ? close_action(ps)
                              : bad(ps, "{{break}} or {{continue}} outside a {{range}}");
    default:
        return parse_block(ps, n);
    }
}

/* Until the text, or the block around it, ends. An "end" or "else" keyword is consumed; the rest of
 * its action is the caller's. */
static int parse_list(struct parser *ps, struct node **ret, enum list_end *ret_end)
{
    CLEANUP(node_freep) struct node *first = NULL;
    struct node **tail = &first;
    for (;;) {
        *tail = take_text(ps);
        if (*tail != NULL)
            tail = &(*tail)->next;
        if (*ps->p == '\0') {
            *ret_end = END_OF_TEXT;
            break;
        }
        if (open_action(ps) < 0)
            return ERR_INVALID;
        skip_space(ps);
        if (strncmp(ps->p, "/*", 2) == 0) {
            ps->p = ps->action_end;
            if (close_action(ps) < 0)
                return ERR_INVALID;
            continue;
        }
        bool is_end = take_keyword(ps, "end");
        if (is_end || take_keyword(ps, "else")) {
            *ret_end = is_end ? END_KEYWORD : END_ELSE;
            break;
        }
        *tail = xcalloc(1, sizeof(**tail));
        if (parse_action(ps, *tail) < 0)
            return ERR_INVALID;
        tail = &(*tail)->next;
    }
    *ret = STEAL(first);
    return 0;
}

int template_parse(struct template **ret, const char *text, const struct template_lookup *lookups,
                   struct err *e)
{
    CLEANUP(template_freep) struct template *t = xcalloc(1, sizeof(*t));
    struct parser ps = {
        .start = text, .p = text, .defined = &t->defined, .lookups = lookups, .err = e};
    enum list_end end;
    map_init(&t->defined, 0);
    if (parse_list(&ps, &t->first, &end) < 0)
        return ERR_INVALID;
    if (end != END_OF_TEXT)
        return bad(&ps, "{{end}} or {{else}} without a block");
    *ret = STEAL(t);
    return 0;
}
