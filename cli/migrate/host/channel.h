/* channel.h - how the host that leads a migration reaches the others, while neither swarm is up.
 *
 * One connection carries one JSON request and its answer, in TLS 1.3 with a pre-shared key: the
 * token of `swarm migrate prepare`. Each side proves that it has the token before any JSON is read.
 * All calls block; a peer that has vanished is noticed within about 15 s. */
#ifndef CLI_MIGRATE_HOST_CHANNEL_H
#define CLI_MIGRATE_HOST_CHANNEL_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

#define CHANNEL_PORT 2378

struct channel;

char *channel_new_token(void); /* the caller's to free */
bool channel_is_token(const char *text);

/* A TCP connection to an IP address, or an error code. */
int channel_dial(const char *address, int port, int timeout_ms, struct err *e);

/* ERR_UNAUTHENTICATED: the peer has another token. */
int channel_connect(struct channel **ret, const char *address, const char *token, struct err *e);
/* Takes `fd`, an accepted connection. */
int channel_accept(struct channel **ret, int fd, const char *token, struct err *e);
void channel_freep(struct channel **c);

int channel_send(struct channel *c, const json_t *message, struct err *e);
int channel_receive(struct channel *c, json_t **ret, struct err *e);

#endif
