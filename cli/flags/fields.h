/* fields.h - "key=value,key=value,flag", which --mount, --publish, --network, --secret and their
 * kind share. It is one line of CSV: a field with a comma in it is quoted, "" is a quote. */
#ifndef CLI_FIELDS_H
#define CLI_FIELDS_H

#include "common/err.h"

/* Calls `take` per field; `value` is NULL where there is no "=". Keys arrive in lower case. A
 * negative answer ends the parse with that code. */
int fields_parse(const char *text,
                 int (*take)(void *arg, const char *key, const char *value, struct err *e),
                 void *arg, struct err *e);

/* A command line as docker splits it, nearly as a shell: words, '...', "...", # comments, no
 * expansion; a backslash goes and leaves the next letter as it is, except in '...'.
 * NULL-terminated, for strv_free(). */
int fields_split_words(const char *text, char ***ret, struct err *e);

#endif
