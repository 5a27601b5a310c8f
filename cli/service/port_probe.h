/* port_probe.h - whether the addresses of published ports accept a connection from this machine. */
#ifndef CLI_SERVICE_PORT_PROBE_H
#define CLI_SERVICE_PORT_PROBE_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

#define PORT_PROBE_WAIT_MS       1000
#define PORT_PROBE_ADDRESSES_MAX 256

/* `services` has results of published_find(). Connects to all TCP addresses that published_print()
 * shows, at once, sends nothing, and gives each such entry "Errnos": a number for each address, 0
 * if it has answered. An entry past the limit gets none.
 *
 * Does nothing unless `out` is a terminal: a pipeline is often on another network, and should not
 * wait or be counted among a server's clients. */
void port_probe(FILE *out, const json_t *services, int64_t wait_ms);

#endif
