/* opt.h - the option parser: docker's grammar over tables.
 *
 * A command names its flags in tables; parsing, defaults, errors and --help all come from them.
 *
 *     --name web  --name=web  -n web  -nweb  -n=web      a flag with a value
 *     --detach  --detach=false  -d  -dq                  a switch; short ones combine
 *     -e A=1 -e B=2                                      a list: every occurrence counts
 *     --                                                 everything behind is an argument
 *
 * Values are kept as text; whoever uses one parses it (units.h, ports.h, ...). Asking for a flag
 * that no table has is our own bug and asserts. */
#ifndef CLI_OPT_H
#define CLI_OPT_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

enum flag_kind { FLAG_SWITCH, FLAG_TEXT, FLAG_LIST };

struct flag {
    const char *name; /* NULL ends a table */
    char shorthand;   /* 0 if none */
    enum flag_kind kind;
    const char *arg;  /* what the usage calls the value: "duration", "list" */
    const char *help; /* one line, with the default where the server has one */
    const char *def;  /* what opts_text() answers when unset; may be NULL */
};

struct opts {
    const struct flag *const *tables; /* NULL-terminated; borrowed */
    struct opt_value *values;         /* in the order they were given */
    size_t n_values;
    char **args; /* NULL-terminated; the strings are argv's */
    int n_args;
};

/* Parses argv[0..argc). `stop_at_arg`: the first argument ends the flags (`service create IMAGE
 * COMMAND -x`). Borrows tables and argv. On failure `o` is empty. */
int opts_parse(struct opts *o, const struct flag *const *tables, bool stop_at_arg, int argc,
               char **argv, struct err *e);
void opts_done(struct opts *o);

bool opts_is_set(const struct opts *o, const char *name);
bool opts_switch(const struct opts *o, const char *name);      /* false when unset */
const char *opts_text(const struct opts *o, const char *name); /* the last one given; or default */
const char *opts_text_or_empty(const struct opts *o, const char *name); /* "" instead of NULL */
/* Iterates over a list: `size_t it = 0; while ((v = opts_next(o, "env", &it)) != NULL)`. */
const char *opts_next(const struct opts *o, const char *name, size_t *it);
bool opts_has_flag(const struct opts *o, const char *name); /* one of the tables has it */

/* The "Options:" part of a usage text, by name. */
void opts_usage(struct buf *out, const struct flag *const *tables);

#endif
