/* reserve.h - chooses the host ports of a publication and reserves each with a socket (port.h).
 * Blocks; network thread only. */
#ifndef AGENT_NETWORK_RESERVE_H
#define AGENT_NETWORK_RESERVE_H

#include "agent/swarmd/network/ports/publication.h"

/* Fills in every host port and socket of `pub`. Where there is a choice, a port keeps the number
 * that it has in `before` (may be NULL), and bindings that differ only in their address get the
 * same number. `others` maps ids to the other publications. After a failure `pub` may have some
 * sockets.
 *
 * ERR_EXISTS: "port 8080/tcp is in use on this host by nginx (pid 812)". */
int reserve_ports(struct publication *pub, const struct port_list *before, const struct map *others,
                  struct err *e);

/* Reserves those of its ports that have no socket, as far as possible; returns the first error. */
int reserve_again(struct publication *pub, struct err *e);

/* Whether the published port `has` satisfies the request `asked`, but for its address. */
bool reserve_would_accept(const struct network_port *asked, const struct network_port *has);

#endif
