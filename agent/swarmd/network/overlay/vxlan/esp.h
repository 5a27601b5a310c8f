/* esp.h - encrypted networks in this host's kernel: what leaves for them is sealed for the host it
 * goes to, and nothing else is taken in.
 *
 *     VXLAN device ─► UDP 4790 ─► policy: ESP, or dropped ─► state of that host and key ─► wire
 *
 * Encrypted networks have a UDP port of their own, the one after that of the others: so the kernel
 * finds them by the port alone, and a frame for such a network on the other port, or one without
 * ESP on this one, meets nobody. Should somebody flush the kernel's policies, as IPsec daemons do,
 * `table inet swarm_esp` still drops what is in clear:
 *
 *     chain out { type filter hook output priority filter;  udp dport 4790 rt ipsec missing drop }
 *     chain in  { type filter hook input priority filter;
 *                 udp dport 4790 meta ipsec missing drop }
 *
 * Each pair of hosts has keys of its own for each direction, computed from one of the swarm's
 * (manager/netkeys) and from what both are called (proto/network/esp.h). A state counts its packets
 * and lives as long as its key: one that was made again would count from the beginning, and nobody
 * would hear it. So if states are missing that somebody else has deleted, all end, and this host
 * begins another life, of which the leader has to hear.
 *
 * Blocks for round trips to the kernel; overlay thread only, but for esp_open(). It speaks of the
 * network namespace in which it was opened. */
#ifndef AGENT_NETWORK_OVERLAY_ESP_H
#define AGENT_NETWORK_OVERLAY_ESP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

#define ESP_KEYS_MAX  3
#define ESP_KEY_BYTES 32

struct esp;

/* Goes on with what an earlier swarmd has left. A kernel without ESP is no error. */
int esp_open(struct esp **ret, struct err *e);
void esp_free(struct esp *s); /* leaves all in the kernel; NULL is fine */

/* For the leader, NodeDescription.esp_life; 0: this kernel has no ESP, and `why` says so. */
uint32_t esp_life_now(const struct esp *s, struct err *why);

/* From here on nothing goes to the port, or is taken from it, in clear. ERR_UNIMPLEMENTED: this
 * kernel has no ESP. */
int esp_guard(struct esp *s, uint8_t family, uint16_t udp_port, struct err *e);

struct esp_key {
    uint32_t id;
    uint8_t bytes[ESP_KEY_BYTES];
};

struct esp_host {
    struct ip ip;
    uint64_t esp; /* proto/network/esp.h */
};

/* Who is spoken with, and how. */
struct esp_plan {
    struct esp_key keys[ESP_KEYS_MAX]; /* the oldest first; the last but one seals */
    size_t n_keys;
    struct esp_host self;
    struct esp_host *hosts; /* the others */
    size_t n_hosts;
};

/* Makes the kernel's states what they should be, without a packet lost. Without keys, or where
 * `self` is from another life, the leader has more to say: nothing is done, and `ret_set` false. */
int esp_set(struct esp *s, const struct esp_plan *plan, bool *ret_set, struct err *e);
/* No encrypted network is here any more: all of it goes, and another life begins. If there is
 * nothing, nothing happens. */
int esp_end(struct esp *s, struct err *e);

/* What ESP adds to a packet, on a way that takes such large ones: it fills up to 4 bytes. */
static inline unsigned esp_bytes(unsigned mtu)
{
    return 8 + 8 + 2 + 16 + mtu % 4; /* header, nonce, trailer, checksum */
}

#endif
