/* said.h - runs a whole command line, and keeps what it says. */
#ifndef TESTS_UNIT_CLI_SAID_H
#define TESTS_UNIT_CLI_SAID_H

#include <check.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/base/app.h"
#include "cli/commands.h"

#define NOWHERE "unix:///nonexistent/socket"

struct said {
    int code;
    char *out, *err;
};

/* Runs `swarm -H HOST ...`; the words end with NULL. */
static struct said run(const char *host, const char *const *words)
{
    char *argv[16] = {"swarm", "-H", (char *)(uintptr_t)host};
    int argc = 3;
    struct said s = {0};
    size_t n_out, n_err;
    FILE *out = open_memstream(&s.out, &n_out), *err = open_memstream(&s.err, &n_err);
    struct app app = {.prog = "swarm", .out = out, .err = err};
    for (; *words != NULL; words++)
        argv[argc++] = (char *)(uintptr_t)*words;
    s.code = command_main(&app, argc, argv);
    ck_assert_int_eq(fclose(out), 0);
    ck_assert_int_eq(fclose(err), 0);
    return s;
}

static void said_done(struct said *s)
{
    free(s->out);
    free(s->err);
}

#endif
