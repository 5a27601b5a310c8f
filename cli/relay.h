/* relay.h - passes the signals that would end us on to a container instead. */
#ifndef CLI_RELAY_H
#define CLI_RELAY_H

#include <signal.h>

struct client;

struct relay {
    int fd; /* readable when there is something to pass on; -1: the relay is off */
    struct client *client;
    const char *container;
    sigset_t blocked_before;
};

#define RELAY_OFF ((struct relay){.fd = -1})

/* From now on signals wait for relay_pass_on(). Borrows both. */
void relay_init(struct relay *r, struct client *c, const char *container);
/* Signals are ours again; those that still wait are dropped. */
void relay_done(struct relay *r);

void relay_pass_on(struct relay *r);

#endif
