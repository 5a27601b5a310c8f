/* stdin_dockerfile.h - a Dockerfile on standard input: `build -f -`, or `build -` without a
 * context.
 */
#ifndef CLI_STDIN_DOCKERFILE_H
#define CLI_STDIN_DOCKERFILE_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

/* Whether standard input begins like text, not like an archive. Consumes nothing. */
bool stdin_dockerfile_is_given(void);

int stdin_dockerfile_read(struct buf *ret, struct err *e);

#endif
