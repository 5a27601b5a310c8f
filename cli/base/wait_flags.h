/* wait_flags.h - the flags of commands that change services and wait for them. */
#ifndef CLI_BASE_WAIT_FLAGS_H
#define CLI_BASE_WAIT_FLAGS_H

#include "cli/flags/opt.h"

/* --detach, --quiet, --timeout, --format, --json, --request-id. A command that lists this table
 * prints a summary (summary.h), and these flags are not part of its request's name (rerun.h). */
extern const struct flag service_wait_flags[];

#endif
