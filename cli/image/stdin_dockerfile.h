/* stdin_dockerfile.h - a Dockerfile on standard input: `build -f -`, or `build -` without a
 * context.
 */
#ifndef CLI_STDIN_DOCKERFILE_H
#define CLI_STDIN_DOCKERFILE_H

#include <stdbool.h>

#include "common/err.h"

/* A temporary directory with one file, Dockerfile. */
struct stdin_dockerfile {
    char *dir, *path;
};

/* Whether standard input begins like text, not like an archive. Consumes nothing. */
bool stdin_dockerfile_is_given(void);

/* `ret` must be zeroed, and ended with stdin_dockerfile_done() also after a failure. */
int stdin_dockerfile_save(struct stdin_dockerfile *ret, struct err *e);
void stdin_dockerfile_done(struct stdin_dockerfile *d);

#endif
