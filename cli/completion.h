/* completion.h - shell completion. The scripts know no command: at each Tab they run
 *
 *     swarm __complete WORD... CURRENT
 *
 * with the words before the cursor and the one under it, which may be empty. That prints one line
 * "CANDIDATE<tab>DESCRIPTION" for each match, or the single line ":files" if the shell is to
 * complete file names. It never prints an error. */
#ifndef CLI_COMPLETION_H
#define CLI_COMPLETION_H

#include "common/err.h"

struct app;
struct opts;

#define COMPLETION_COMMAND "__complete"

void completion_print_candidates(struct app *a, int argc, char **argv);

/* `swarm completion bash|zsh|fish` */
int completion_print_script(struct app *a, const struct opts *o, struct err *e);

#endif
