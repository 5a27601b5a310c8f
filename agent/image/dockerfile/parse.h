/* parse.h - from the text of a Dockerfile to its instructions. Pure.
 *
 * Follows the Dockerfile reference: "Format", "Parser directives" and "Here-Documents". A byte
 * order mark, UTF-16 and Windows' line ends make no difference, not even in a here-document. */
#ifndef AGENT_IMAGE_DOCKERFILE_PARSE_H
#define AGENT_IMAGE_DOCKERFILE_PARSE_H

#include <stddef.h>

#include "agent/image/dockerfile/instruction.h"
#include "common/err.h"

#define DOCKERFILE_INSTRUCTIONS_MAX      20000
#define DOCKERFILE_INSTRUCTION_BYTES_MAX (1u << 20) /* without its here-documents */

struct dockerfile {
    struct instruction *instructions;
    size_t len;
    char *syntax, *check; /* the directives' values, or NULL */
    unsigned syntax_line, check_line;
    char escape;
    unsigned error_line; /* after a failure; 0 if no line is to blame */
};

/* Fills `d`, which needs dockerfile_done() after a failure too. A text without instructions is no
 * error here. */
int dockerfile_parse(struct dockerfile *d, const char *text, size_t len, struct err *e);
void dockerfile_done(struct dockerfile *d);

#endif
