/* command.h - runs one of the host's programs and waits for it. Blocks. */
#ifndef COMMON_LINUX_COMMAND_H
#define COMMON_LINUX_COMMAND_H

#include "common/buf.h"
#include "common/err.h"

struct command {
    const char *const *argv; /* argv[0] is absolute or in the system's directories; not PATH */
    const char *input;       /* NULL: none */
    size_t output_bytes_max;
    int timeout_ms;
    int cancel_fd; /* the program is killed as soon as this is readable */
};

/* Replaces the content of `ret_output` with its standard output. ERR_NOT_FOUND: not installed.
 * ERR_LIMIT, ERR_TIMEOUT, ERR_CANCELED: it was killed. ERR_IO: it failed, and `e` has the first
 * line of its standard error. */
int command_run(const struct command *c, struct buf *ret_output, struct err *e);
/* The same in the environment `env`, instead of one with only the system's PATH and locale C. */
int command_run_in(const struct command *c, const char *const *env, struct buf *ret_output,
                   struct err *e);

#endif
