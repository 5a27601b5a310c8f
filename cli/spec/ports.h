/* ports.h - what --publish says, as the API's PortConfig objects. Pure.
 *
 *     8080:80  80  53:53/udp  9000-9002:9000-9002       short: [published:]target[/protocol]
 *     127.0.0.1:8080:80  [::1]:8080:80                  short, with the address to listen on
 *     published=8080,target=80,protocol=udp,mode=host   long
 *     published=8080,target=80,allow_from=10.0.0.0/8,allow_from=fd00::/8,listen=10.1.0.0/16
 *
 * The address, allow_from and listen have no place in a PortConfig: they are labels of the service.
 */
#ifndef CLI_PORTS_H
#define CLI_PORTS_H

#include <jansson.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

struct port_range {
    uint64_t first, last;
};

/* "80" or "80-89", in the `n` bytes at `s`. */
int ports_parse_range(const char *s, size_t n, struct port_range *ret, struct err *e);
int ports_check_protocol(const char *s, struct err *e);

/* The address that is written before a port. `ret` is none for "", 0.0.0.0 and ::, which restrict
 * nothing. Any other needs a published port, because its label has that port in its key. */
int ports_parse_address(const char *text, uint64_t published, struct ip *ret, struct err *e);

/* Appends one object per port to `ret`. ERR_INVALID says what is wrong and what is allowed. */
int ports_parse(const char *text, json_t *ret, struct err *e);

/* --publish-rm: whether "80", "80/tcp" or "8080:80" names this port. ERR_INVALID if it is no port;
 * else 0 or 1. */
int ports_match(const char *text, const json_t *port, struct err *e);

/* The value of the port's label for `field`, "allow_from" or "listen"; NULL: it has none. */
const char *ports_find_label(const json_t *labels, const json_t *port, const char *field);
/* Where a service's `labels`, which may be NULL, make `port` listen; false: on all addresses. */
bool ports_find_listen(const json_t *labels, const json_t *port, struct cidr *ret);

/* For a table: "*:8080->80/tcp" for each, with `gap` between them. Where `labels` restrict a port,
 * its address replaces the star. The caller frees it. */
char *ports_column(const json_t *ports, const json_t *labels, const char *gap);

/* Before a spec is sent: what ports_parse() has noted of who may call a port, and where it listens,
 * becomes labels. */
int ports_label(json_t *spec, struct err *e);
/* After ports were removed: their labels go, too. */
void ports_unlabel(json_t *spec);

#endif
