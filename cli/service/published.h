/* published.h - the addresses at which clients reach a service. Pure.
 *
 * They follow from what the API says; port_probe.h tries them. */
#ifndef CLI_SERVICE_PUBLISHED_H
#define CLI_SERVICE_PUBLISHED_H

#include <jansson.h>
#include <stdio.h>

#define PUBLISHED_ADDRESSES_MAX 5  /* of one port */
#define PUBLISHED_PORTS_SHOWN   10 /* of one service */

/* An array, the caller's, with an entry for each published port that some node serves:
 *
 *     {"TargetPort", "Protocol", "PublishMode", "Count", "Addresses": ["192.0.2.1:8080"]}
 *
 * "Count" includes the addresses that were left out. It is empty while no task runs. */
json_t *published_find(const json_t *service, const json_t *tasks, const json_t *nodes);

/* A line for each port, and for each outcome of port_probe(). `published` may be NULL. */
void published_print(FILE *f, const char *service_name, const json_t *published);

#endif
