/* ruleset.h - one table of the host's firewall, in the same form whether iptables or nftables holds
 * it. It has what trace.h needs to follow a packet; any other condition is FIELD_UNKNOWN. Pure. */
#ifndef AGENT_NETWORK_FIREWALL_RULESET_H
#define AGENT_NETWORK_FIREWALL_RULESET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/map.h"

enum match_field {
    FIELD_UNKNOWN,
    FIELD_IN, /* an interface name; a final '+' matches any suffix */
    FIELD_OUT,
    FIELD_FAMILY,        /* "ipv4", "ipv6" */
    FIELD_PROTOCOL,      /* "tcp", "50" */
    FIELD_PORT,          /* the destination port: "80", "8000:8100" */
    FIELD_ORIGINAL_PORT, /* the same before DNAT */
    FIELD_SOURCE,        /* "10.0.0.0/8", "::1" */
    FIELD_DESTINATION,
    FIELD_DESTINATION_TYPE, /* "local", "broadcast" */
    FIELD_CONNTRACK,        /* a state or a status: "new", "dnat" */
};

struct match {
    enum match_field field;
    bool negated;
    char *values; /* alternatives, separated by commas */
};

enum rule_action {
    ACTION_NONE, /* counts, logs or marks */
    ACTION_ACCEPT,
    ACTION_DROP, /* or reject */
    ACTION_RETURN,
    ACTION_JUMP,
    ACTION_GOTO,
    ACTION_UNKNOWN, /* decided elsewhere, for example by a program behind a queue */
};

struct filter_rule {
    struct match *matches;
    size_t n_matches;
    enum rule_action action;
    char *target;    /* the chain of a jump or goto */
    char *text;      /* as the host's tool prints it; may be NULL */
    uint64_t number; /* iptables: position in the chain, from 1; nftables: handle */
};

enum chain_hook { HOOK_NONE, HOOK_PREROUTING, HOOK_INPUT, HOOK_FORWARD };

struct filter_chain {
    char *name;
    size_t index; /* in ruleset.chains */
    enum chain_hook hook;
    bool precedes_dnat; /* of HOOK_PREROUTING: it sees the published port, not the target */
    bool policy_drop;
    struct filter_rule *rules;
    size_t n_rules;
};

struct ruleset {
    char *name;           /* "filter" for iptables, "inet filter" for nftables */
    const char *iptables; /* the program that edits it, "ip6tables-legacy"; NULL: nft does */
    uint8_t family;       /* AF_INET, AF_INET6, or AF_UNSPEC for both */
    struct filter_chain **chains;
    size_t n_chains;
    struct map by_name;
};

/* Borrows `iptables`. */
struct ruleset *ruleset_new(const char *name, const char *iptables, uint8_t family);
void ruleset_free(struct ruleset *t);
void ruleset_freep(struct ruleset **t);

struct filter_chain *ruleset_find(const struct ruleset *t, const char *chain); /* or NULL */
struct filter_chain *ruleset_chain(struct ruleset *t, const char *chain); /* adds a missing one */

/* Appends an empty rule. The pointer is valid until the next call for the same chain. */
struct filter_rule *ruleset_add_rule(struct filter_chain *c);
void ruleset_add_match(struct filter_rule *r, enum match_field field, bool negated,
                       const char *values);

/* True if a rule matches on exactly this interface name or pattern. */
bool ruleset_names_interface(const struct ruleset *t, const char *name);

#endif
