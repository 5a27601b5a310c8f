/* security_opt.h - the words of --security-opt and security_opt, as a service's Privileges. */
#ifndef CLI_SPEC_SECURITY_OPT_H
#define CLI_SPEC_SECURITY_OPT_H

#include <jansson.h>
#include <stdbool.h>

#include "cli/flags/opt.h"
#include "common/buf.h"
#include "common/err.h"

#define SECURITY_OPT_FILE_BYTES_MAX ((size_t)1 << 20)

/* The FILE of seccomp=FILE, within `option`; NULL for any other option. */
const char *security_opt_file(const char *option);

/* That file's text without white space; the caller's to free. NULL: it is no profile. */
char *security_opt_compact(const char *path, struct buf *text, struct err *e);

/* Sets one option in `privileges`, in place of an earlier value. `file` is the text of
 * security_opt_file(), if there is one. ERR_INVALID also for an option that no service has. */
int security_opt_set(json_t *privileges, const char *option, struct buf *file, struct err *e);

/* Applies --security-opt-rm and --security-opt to a service's spec. */
int security_opt_apply(json_t *spec, const struct opts *o, struct err *e);

#endif
