/* wait_flags.h - the flags of commands that wait for their change. */
#ifndef CLI_BASE_WAIT_FLAGS_H
#define CLI_BASE_WAIT_FLAGS_H

#include "cli/flags/opt.h"

/* --detach, --quiet, --timeout, --format, --json, --request-id. A command that lists this table
 * prints a summary (summary.h), and these flags are not part of its request's name (rerun.h). */
extern const struct flag service_wait_flags[];

/* --timeout alone, for a command that calls wait_check_deadline() each time it polls. */
extern const struct flag wait_timeout_flags[];

/* ERR_INVALID if the command lists wait_timeout_flags, and its value is no positive duration. */
int wait_check_flags(const struct opts *o, struct err *e);

struct app;
/* ERR_TIMEOUT once --timeout has passed. The message says that `work`, "the move", goes on. */
int wait_check_deadline(const struct app *a, const char *work, struct err *e);

#endif
