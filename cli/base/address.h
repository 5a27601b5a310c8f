/* address.h - where the API is: unix:///run/swarm/swarm.sock, tcp://host:port or
 * ssh://[user@]host[:port][/socket]. */
#ifndef CLI_ADDRESS_H
#define CLI_ADDRESS_H

#include <stdbool.h>

#include "common/err.h"

#define ADDRESS_DEFAULT  "unix:///run/swarm/swarm.sock"
#define ADDRESS_TEXT_MAX 256

struct address {
    char text[ADDRESS_TEXT_MAX]; /* as it was given, for messages */
    char path[108];              /* unix socket; "" for tcp */
    char host[ADDRESS_TEXT_MAX];
    char port[8];
    bool port_is_given;
    bool is_ssh; /* `path`, if any, is on that host */
    char user[ADDRESS_TEXT_MAX];
};

int address_parse(const char *s, struct address *ret, struct err *e);

/* A connected blocking socket; the message says which address, why, and what to do about it. */
int address_connect(const struct address *a, int *ret_fd, struct err *e);

#endif
