/* steps.h - carries out the plan of `swarm setup`. Each step may be interrupted: the next run
 * finds what is left to do in the hosts' facts. */
#ifndef CLI_SETUP_STEPS_H
#define CLI_SETUP_STEPS_H

#include "cli/setup/plan.h"
#include "cli/setup/release.h"
#include "cli/setup/remote.h"

struct app;

/* The arrays have one element for each host. */
struct setup {
    struct app *app;
    const char *swarm_name; /* for a new swarm; NULL: the default */
    size_t n;
    struct facts *facts;
    struct remote *remotes;
    struct release *releases;
    struct plan plan;
};

/* Prints a line, escaped, at once. */
void setup_say(struct setup *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* These return as a command does. With several hosts at fault, they report all. */
int steps_prepare_hosts(struct setup *s);
int steps_check_hosts(struct setup *s);
int steps_form_swarm(struct setup *s, struct err *e);
int steps_check_swarm(struct setup *s);

#endif
