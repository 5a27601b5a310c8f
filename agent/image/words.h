/* words.h - the arguments of a Dockerfile instruction: quotes, escapes and variables. Pure.
 *
 * Follows the Dockerfile reference, "Environment replacement": $NAME, ${NAME}, ${NAME:-default},
 * ${NAME:+other} and ${NAME:?message}, each also without the colon; the removal of a prefix or
 * suffix with #, ##, % and %%; and ${NAME/pattern/new}, or with // for all matches (pattern.h).
 * Nothing is expanded in single quotes or behind a backslash. */
#ifndef AGENT_IMAGE_WORDS_H
#define AGENT_IMAGE_WORDS_H

#include <jansson.h>

#include "common/err.h"

#define WORDS_BYTES_MAX (128u << 10) /* of an expansion; Linux passes no longer variable */

/* The next word of *text as it is written, up to white space outside quotes; NULL at the end. The
 * caller frees it. */
char *words_next(const char **text);

/* `text` without quotes and escapes, and with the values of `env`, an array of "NAME=value" or
 * NULL. The caller frees it. NULL: `e` says why. */
char *words_expand(const char *text, const json_t *env, struct err *e);

#endif
