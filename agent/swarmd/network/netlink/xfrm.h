/* xfrm.h - the kernel's IPsec (XFRM), as far as a UDP port between hosts needs it: every packet to
 * that port leaves by ESP in transport mode (RFC 4303) or not at all, and none that came without is
 * taken in.
 *
 *     policies   "UDP port 4790 needs ESP": one out, one in, for all hosts
 *     states     with which key packets are sealed or opened, for one host and direction
 *
 * They bear an id of the caller's, which the kernel calls reqid: those of other software are
 * neither seen nor used.
 *
 * A socket speaks of the network namespace that its thread was in when it was opened. Blocks for
 * round trips; not thread-safe. */
#ifndef AGENT_NETWORK_XFRM_H
#define AGENT_NETWORK_XFRM_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

#define XFRM_KEY_BYTES 36 /* AES-256-GCM, and 4 bytes of salt: RFC 4106, section 8.1 */

struct xfrm;

/* ERR_UNIMPLEMENTED: this kernel has no ESP with AES-GCM. Loads its modules where it has. */
int xfrm_open(struct xfrm **ret, struct err *e);
void xfrm_free(struct xfrm *x); /* NULL is fine */

/* Makes both policies, or changes them to use states with this id, if it is not so already. */
int xfrm_require(struct xfrm *x, uint8_t family, uint16_t udp_port, uint32_t id, struct err *e);
/* The id of policies of ours; 0: there are none. */
int xfrm_find(struct xfrm *x, uint32_t *ret_id, struct err *e);
/* They go, and nothing is required any more. */
int xfrm_release(struct xfrm *x, struct err *e);

struct xfrm_state {
    struct ip from, to;
    uint32_t spi; /* `to` finds it by this; each has its own */
    uint32_t tag; /* the caller's */
};

int xfrm_add(struct xfrm *x, uint32_t id, const struct xfrm_state *s,
             const uint8_t key[XFRM_KEY_BYTES], struct err *e);
int xfrm_del(struct xfrm *x, const struct xfrm_state *s, struct err *e); /* a missing one: 0 */
/* Those with this id; the array is the caller's to free. */
int xfrm_list(struct xfrm *x, uint32_t id, struct xfrm_state **ret, size_t *ret_n, struct err *e);

#endif
