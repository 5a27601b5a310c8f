/* words.h - the arguments of a Dockerfile instruction: quotes, escapes and variables. Pure.
 *
 * Follows the Dockerfile reference, "Environment replacement": $NAME, ${NAME}, ${NAME:-default},
 * ${NAME:+other} and ${NAME:?message}, each also without the colon; the removal of a prefix or
 * suffix with #, ##, % and %%; and ${NAME/pattern/new}, or with // for all matches (pattern.h).
 * Nothing is expanded in single quotes or behind the escape character. */
#ifndef AGENT_IMAGE_DOCKERFILE_WORDS_H
#define AGENT_IMAGE_DOCKERFILE_WORDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define WORDS_BYTES_MAX (128u << 10) /* of an expansion; Linux passes no longer variable */
#define WORDS_WORK_MAX  (256u << 20) /* of one Dockerfile: bytes made, and entries compared */

/* What words are expanded with. */
struct words {
    json_t *variables; /* name -> string */
    char escape;
    json_t *unset; /* gets a member for each variable that is read while not set; may be NULL */
    size_t work;   /* done so far */
};

/* The next word of *text as it is written, up to white space outside quotes; NULL at the end. The
 * caller frees it. */
char *words_next(const char **text, char escape);

/* `text` without quotes and escapes, and with the values of its variables. The caller frees it.
 * NULL: `e` says why. */
char *words_expand(struct words *w, const char *text, struct err *e);

/* The same for a here-document, in which quotes are plain text. */
char *words_expand_document(struct words *w, const char *text, struct err *e);

/* Counts work; ERR_LIMIT once it is more than WORDS_WORK_MAX. This bounds the time and the memory
 * that a short text can demand through variables. */
int words_charge(struct words *w, size_t work, struct err *e);

/* The variables of `env`, an array of "NAME=value" or NULL. The caller's. */
json_t *words_variables(const json_t *env);

#endif
