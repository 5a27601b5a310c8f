/* connect.h - a container onto its networks, and off them again.
 *
 *     the swarm's networks (eth1, eth2, ..) ─► its name server ─► the bridge (eth0) ─► /etc/hosts
 *
 * The bridge is the way out, and where ports of this host lead: who is on internal networks alone
 * has none, and can publish no port there, unless it names the bridge as one of its networks. */
#ifndef AGENT_EXECUTOR_CONNECT_H
#define AGENT_EXECUTOR_CONNECT_H

#include "agent/container/container.h"

/* For a container that was made and not started. `done` hears how it ended; what was
 * done until a failure is disconnect()'s to undo. */
void connect_begin(struct unit *u, unit_cb *done);
/* What it waits for may take long: ends that, with ERR_CANCELED. */
void connect_cancel(struct unit *u);

/* Takes in what an earlier swarmd has connected, without a cut: the bridge excepted, which the
 * runner reconciles for all. `done` once, from the loop, unless the unit dies before. */
void connect_again(struct unit *u, void (*done)(struct runner *r));

/* Takes it off all of them: addresses and ports are free for the next one. `done` once, from the
 * loop, also if the unit is dead by then; NULL: nobody waits. Failures are in the log. */
void disconnect(struct unit *u, void (*done)(struct unit *u));
/* Off all but the bridge; what connect_network() waits for ends with ERR_CANCELED. */
void disconnect_overlay(struct unit *u);

/* ---- while it runs: the rest of it notices nothing. `done` as for connect_begin() ---- */

/* To one that its record has now. With the first come its name server and the resolv.conf. */
void connect_network(struct unit *u, struct id network, unit_cb *done);
/* `done` NULL: nobody waits. Its name server stays, for programs remember where they ask. */
void disconnect_network(struct unit *u, struct id network, void (*done)(struct unit *u));
/* Its embedded resolver forwards to the servers that the host has now. */
void connect_update_servers(struct unit *u);
/* Its resolv.conf names its name server. */
void connect_resolver(struct unit *u, unit_cb *done);
/* On the bridge or off it, as its networks say now. True: it is so, and `done` does not come. */
bool connect_way_out(struct unit *u, unit_cb *done);

#endif
