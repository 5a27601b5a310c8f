/* backlog.h - tasks that are gone and may have left flows here; and when to look for those.
 *
 * Looking means reading the kernel's whole list of flows: 50 ms of CPU on a host that takes some
 * hundreds of connections a second. Done for each task of an update, that takes more from the
 * clients than all else. And it seldom finds any: a process that ends has its TCP connections
 * closed by the kernel. So where the list was long, tasks that end one after the other share a
 * reading:
 *
 *     gone   gone   gone ── BACKLOG_QUIET_MS ──► read
 *     └────────── BACKLOG_WAIT_MS at most ───────┘
 *
 * Nothing waits where clients have no other way to hear of it: see `is_urgent`. Times are
 * milliseconds of any one monotonic clock. A zeroed struct is an empty backlog. */
#ifndef AGENT_NETWORK_OVERLAY_BACKLOG_H
#define AGENT_NETWORK_OVERLAY_BACKLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/ip.h"

#define BACKLOG_FEW_FLOWS 2000 /* are read in some 5 ms */
#define BACKLOG_QUIET_MS  500  /* less than the second after which a client repeats its SYN */
#define BACKLOG_WAIT_MS   3000

struct backlog {
    struct ip *gone;
    size_t n;
    uint64_t first_ms, last_ms; /* when they went */
    bool is_urgent;
    size_t n_flows; /* that the last reading met */
};

/* `is_urgent`: their host is lost, or they may have clients by UDP. */
void backlog_add(struct backlog *b, const struct ip *gone, size_t n, bool is_urgent,
                 uint64_t now_ms);
/* Somebody has these addresses again: flows to them are his. */
void backlog_remove(struct backlog *b, const struct ip *back, size_t n);
/* How long the reading can wait; 0: it is due, or there is nothing to look for. */
uint64_t backlog_wait_ms(const struct backlog *b, uint64_t now_ms);
/* Empties it, after a reading that met `n_flows`; frees all that it holds. */
void backlog_clear(struct backlog *b, size_t n_flows);

#endif
