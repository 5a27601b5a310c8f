/* gateway.h - the HTTP server of `swarm ui`. It serves the console's files, and forwards the
 * requests that carry its token to the API, on the connections and with the credentials of the CLI.
 *
 *     browser ── loopback, our token ──► gateway ── socket, TLS or ssh ──► swarmd
 *
 * The token keeps out the machine's other users. It lasts as long as the process. */
#ifndef CLI_CONSOLE_GATEWAY_H
#define CLI_CONSOLE_GATEWAY_H

struct client;
struct gateway;
struct loop;
struct stream;

/* Borrows `client`. A gateway is never freed. */
struct gateway *gateway_new(struct loop *loop, struct client *client);
const char *gateway_token(const struct gateway *g);
/* Takes a browser's connection. */
void gateway_add(struct gateway *g, struct stream *s);

#endif
