/* scan.h - one pass over the host's firewall: reads every table that is not ours, lets our traffic
 * through those of iptables and firewalld, and reports what still blocks it.
 *
 * Runs the host's programs and blocks until they finish; one thread at a time. On a host without
 * other tables it runs no program. Works on the network namespace in which it was opened. */
#ifndef AGENT_NETWORK_FIREWALL_SCAN_H
#define AGENT_NETWORK_FIREWALL_SCAN_H

#include "agent/swarmd/network/firewall/firewall.h"

struct scanner;

/* Copies the options. */
int scanner_open(struct scanner **ret, const struct firewall_options *options, struct err *e);
void scanner_free(struct scanner *s);

/* Kills the program that runs, and any later one. May be called from any thread. */
void scanner_cancel(struct scanner *s);

/* True if rules or ports may have changed since the last scanner_run(). Takes microseconds. */
bool scanner_is_stale(struct scanner *s, const struct cluster_ports *ports);

/* Appends to `ret`. A table that cannot be read or changed does not stop the pass; the last such
 * error is returned. ERR_CONFLICT: the tables changed meanwhile, and nothing was done. */
int scanner_run(struct scanner *s, const struct cluster_ports *ports, struct findings *ret,
                struct err *e);

#endif
