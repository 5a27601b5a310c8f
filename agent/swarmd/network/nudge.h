/* nudge.h - makes a TCP client say something.
 *
 * Who only waits for an answer never hears that his server is gone. A SYN on a connection that is
 * established is answered at once with an ACK, whatever its numbers are (RFC 5961, 4.2); and who
 * says something can be told.
 *
 *     we, as the server ── SYN ──► client
 *                      ◄── ACK ──             whoever has the server's place now resets it
 *
 * What we send bears a mark, for a rule that keeps it out of conntrack: the ACK would else be taken
 * for the answer to a connection of ours. Not every firewall between lets it pass; then nothing
 * happens. */
#ifndef AGENT_NETWORK_NUDGE_H
#define AGENT_NETWORK_NUDGE_H

#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

#define NUDGE_MARK 0x7377726eU

struct nudge;

/* Speaks of the network namespace of the calling thread. */
int nudge_open(struct nudge **ret, struct err *e);
void nudge_free(struct nudge *n); /* NULL is fine */

/* `server` is the address under which the client knows it. */
void nudge_client(struct nudge *n, struct ip server, uint16_t server_port, struct ip client,
                  uint16_t client_port);

#endif
