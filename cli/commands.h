/* commands.h - finds the command that a command line names, and runs it.
 *
 * The program may be called `swarm` or `docker`: the grammar is the same. */
#ifndef CLI_COMMANDS_H
#define CLI_COMMANDS_H

struct app;

/* Parses the whole command line, runs the command, reports its error, and returns the exit code. */
int command_main(struct app *a, int argc, char **argv);

#endif
