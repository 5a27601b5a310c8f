/* grammar.h - the words of the command line, for manual pages and completion. commands.c, which has
 * the tables, implements it. */
#ifndef CLI_GRAMMAR_H
#define CLI_GRAMMAR_H

#include <stddef.h>

#include "cli/base/command.h"

struct grammar_word {
    const char *word, *help;
    const struct command *command; /* NULL: the word is a noun */
    const struct command *other;   /* `update` alone is two commands; else NULL */
};

/* The words that may follow `noun`, or the program's name if `noun` is "", aliases included.
 * Returns their number; the caller frees `*ret`. */
size_t grammar_words(const struct app *a, const char *noun, struct grammar_word **ret);

/* The command that `verb` stands for after `noun`; its `command` is NULL if there is none. */
struct grammar_word grammar_verb(const struct app *a, const char *noun, const char *verb);

/* The full name of the noun `word`; NULL if it is none. */
const char *grammar_noun(const char *word);

/* The flags that go before the command: a NULL-terminated list of tables. */
const struct flag *const *grammar_global_flags(void);

#endif
