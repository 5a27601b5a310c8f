/* command.h - what a command is, and how one is found.
 *
 * Every noun's file exports a table; command.c gathers them. argv[0] may be `swarm` or `docker`:
 * the grammar is the same. */
#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include <stdbool.h>

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

#define ARGS_ANY (-1)

struct command {
    const char *noun; /* "service"; "" for a command of one word. NULL ends a table */
    const char *verb;
    const char *args; /* for the usage line: "IMAGE [COMMAND] [ARG...]" */
    int args_min, args_max;
    bool stop_at_arg;
    const struct flag *const *flags; /* NULL-terminated list of tables */
    /* 0, or a negative err_code with `e` set, or a positive exit code when all is said already. */
    int (*run)(struct app *a, const struct opts *o, struct err *e);
    const char *help;
};

extern const struct command container_commands[], image_commands[], network_commands[],
    node_commands[], secret_commands[], service_commands[], swarm_commands[], system_commands[],
    task_commands[];
extern const struct command audit_commands[], client_cert_commands[], stack_commands[];
extern const struct command backup_commands[], restore_commands[], recover_commands[];
extern const struct command rebalance_commands[], doctor_commands[];
extern const struct command volume_commands[];
/* These end with docker's exit codes, not with ours: see cli/README.md. */
extern const struct command standalone_commands[];

/* Parses the whole command line, runs the command, reports its error, and returns the exit code. */
int command_main(struct app *a, int argc, char **argv);

/* The exit code (app.h) that stands for an err_code. */
int command_exit_code(int code);

#endif
