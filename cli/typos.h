/* typos.h - what a mistyped command, or the name of an object that does not exist, may have meant.
 */
#ifndef CLI_TYPOS_H
#define CLI_TYPOS_H

#include "common/text/near_miss.h"

struct app;

/* For `word`, which is no command of the group `noun`; "" is the top level. */
struct suggestion typos_suggest_command(const struct app *a, const char *noun, const char *word);

/* For an error message. If it says that an object does not exist, this lists the objects of that
 * kind, once for each command, as far as the caller may see them. */
struct suggestion typos_suggest_name(const struct app *a, const char *message);

#endif
