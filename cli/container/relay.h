/* relay.h - passes the signals that would end us on to a container instead. */
#ifndef CLI_RELAY_H
#define CLI_RELAY_H

#include <signal.h>

#include "common/err.h"

#define RELAY_PATIENCE_MS 15000

struct client;

struct relay {
    int fd; /* readable when there is something to pass on; -1: the relay is off */
    struct client *client;
    const char *container;
    unsigned patience_ms; /* for the answer to one signal */
    sigset_t blocked_before;
};

#define RELAY_OFF ((struct relay){.fd = -1})

/* From now on signals wait for relay_pass_on(). Borrows both. */
void relay_init(struct relay *r, struct client *c, const char *container);
/* Signals are ours again; those that still wait are dropped. */
void relay_done(struct relay *r);

/* Fails if a signal is refused or not answered; the caller then ends, for nothing else could end
 * him. A container that has ended is no failure. */
int relay_pass_on(struct relay *r, struct err *e);

#endif
