/* trace.h - what a table's rules do with a packet of which only some fields are known.
 *
 * A condition on an unknown field may be true or false, so the result is a set of outcomes. A
 * packet is certainly blocked only if OUTCOME_DROP is the only one. Pure; linear in the number of
 * rules. */
#ifndef AGENT_NETWORK_FIREWALL_TRACE_H
#define AGENT_NETWORK_FIREWALL_TRACE_H

#include "agent/swarmd/network/firewall/ruleset.h"
#include "common/ip.h"

struct packet {
    uint8_t family;
    uint8_t protocol;
    const char *in, *out;            /* interfaces; `out` is NULL for a packet to the host */
    uint16_t port, original_port;    /* destination, after and before DNAT; 0: unknown */
    struct cidr source, destination; /* the network it lies in; none: some routable address */
    bool is_reply;                   /* otherwise the first packet of its connection */
    bool is_dnat;
};

enum outcome {
    OUTCOME_ACCEPT = 1,
    OUTCOME_DROP = 2,
    OUTCOME_RETURN = 4, /* of trace_rule() only, as the next */
    OUTCOME_NEXT = 8,
};

struct trace {
    unsigned outcomes;
    /* With OUTCOME_DROP: the last place that drops it. `rule` is NULL for the chain's policy. */
    const struct filter_chain *chain;
    const struct filter_rule *rule;
};

/* Through a base chain and its policy. */
struct trace trace_chain(const struct ruleset *t, const struct filter_chain *c,
                         const struct packet *p);
/* Through one rule of `c` and the chains that it calls. */
struct trace trace_rule(const struct ruleset *t, const struct filter_chain *c,
                        const struct filter_rule *r, const struct packet *p);

#endif
