/* prompt.h - asks for one line on a terminal. */
#ifndef CLI_PROMPT_H
#define CLI_PROMPT_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

enum prompt_echo { PROMPT_ECHO, PROMPT_NO_ECHO };

/* Prints `question` on stderr, and reads a line from the terminal `tty` into the empty buffer
 * `ret`, without its line end. */
int prompt_line(int tty, const char *question, enum prompt_echo echo, struct buf *ret,
                struct err *e);

/* Reads a key or token from standard input; on a terminal it asks, and does not echo. False if
 * there is none. */
bool prompt_key(const char *question, char *line, int size);

#endif
