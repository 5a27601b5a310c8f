/* client_state.h - the inside of a client, for its two halves: client_hosts.c has its hosts and
 * credentials and connects, and client.c sends requests. */
#ifndef CLI_CLIENT_STATE_H
#define CLI_CLIENT_STATE_H

#include "cli/base/address.h"
#include "cli/base/client.h"

struct host {
    struct address address;
    struct ssh *ssh; /* NULL unless it is an ssh:// host */
};

struct client {
    char command[64]; /* AUDIT_COMMAND_HEADER; "": none */
    struct host *hosts;
    size_t n_hosts;
    char swarm_id[32];
    _Atomic size_t at;      /* the host in use. The console's gateway dials from several threads */
    _Atomic bool is_chosen; /* failover.h has chosen it, and it has not failed since */
    int patience_ms;        /* for connecting; 0: as long as it takes */
    int64_t kept_ms;        /* when the kept connection's last response ended */
    struct tls_ctx *tls;    /* NULL: plain */
    char *token;            /* NULL: none */
    int fd;                 /* the kept connection, -1 if none */
    int interrupt_fd;       /* -1 if none */
    char *warning;          /* of the last answer, NULL */
    struct app *retries;    /* NULL: nothing is sent again */
    bool has_sent;
    bool has_connected;
};

static inline struct address *address_of(const struct client *c)
{
    return &c->hosts[c->at].address;
}

#endif
