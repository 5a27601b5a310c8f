/* forward_chain.c - see forward_chain.h. */
#include "agent/swarmd/network/firewall/forward_chain.h"

#include <assert.h>
#include <netinet/in.h>

#include "agent/swarmd/network/firewall/trace.h"
#include "agent/swarmd/network/firewall/traffic.h"
#include "common/buf.h"
#include "common/mem.h"

#define APPEND     "-A " FORWARD_CHAIN " "
#define JUMP       "-j " FORWARD_CHAIN
#define OVERLAY    TRAFFIC_OVERLAY_BRIDGES
#define LOCAL      TRAFFIC_LOCAL_BRIDGES
#define KNOWN      " -m conntrack --ctstate RELATED,ESTABLISHED"
#define USER_CHAIN "DOCKER-USER"
#define UNRELATED  "(other)" /* an interface that no rule names */

static void add_gateway_rules(struct buf *out, const char *bridge)
{
    buf_addf(out, APPEND "-i %s -j ACCEPT\n", bridge);
    buf_addf(out, APPEND "-o %s" KNOWN ",DNAT -j ACCEPT\n", bridge);
}

/* Written as iptables-save prints them, so that they can be compared. That between overlay bridges
 * is for bridged frames, which pass FORWARD while somebody has bridge-nf-call-iptables switched on.
 * Our own tables isolate the networks from each other. */
static void add_rules(struct buf *out, const struct traffic *t)
{
    add_gateway_rules(out, t->bridge);
    buf_adds(out, APPEND "-i " OVERLAY KNOWN " -j ACCEPT\n");
    buf_adds(out, APPEND "-o " OVERLAY " -m conntrack --ctstate DNAT -j ACCEPT\n");
    buf_adds(out, APPEND "-i " OVERLAY " -o " OVERLAY " -j ACCEPT\n");
    add_gateway_rules(out, LOCAL);
    for (const struct bridge_network *n = t->networks; n < t->networks + t->n_networks; n++) {
        if (n->is_named)
            add_gateway_rules(out, n->bridge);
        if (n->is_direct)
            buf_addf(out, APPEND "-o %s -j ACCEPT\n", n->bridge);
    }
}

static bool has_rules(const struct filter_chain *c, const char *rules)
{
    CLEANUP(buf_done) struct buf found = {0};
    for (size_t i = 0; c != NULL && i < c->n_rules; i++)
        buf_addf(&found, "%s\n", c->rules[i].text);
    return strcmp(buf_str(&found), rules) == 0;
}

static bool jumps_to(const struct filter_rule *r, const char *chain)
{
    return r->action == ACTION_JUMP && strcmp(r->target, chain) == 0;
}

/* Does the rule stop new connections between these interfaces whatever their addresses and ports?
 */
static bool denies(const struct ruleset *t, const struct filter_chain *c,
                   const struct filter_rule *r, const char *in, const char *out)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
        struct packet p = {.family = t->family, .protocol = protocols[i], .in = in, .out = out};
        unsigned outcomes = trace_rule(t, c, r, &p).outcomes;
        if ((outcomes & OUTCOME_DROP) != 0 && (outcomes & OUTCOME_NEXT) == 0)
            return true;
    }
    return false;
}

static bool is_default_deny(const struct ruleset *t, const struct filter_chain *c,
                            const struct filter_rule *r, const struct traffic *traffic)
{
    bool found = denies(t, c, r, UNRELATED, UNRELATED);
    for (size_t i = 0; !found && i < traffic->n_uplinks; i++) {
        const char *uplink = traffic->uplinks[i].name;
        found = denies(t, c, r, uplink, UNRELATED) || denies(t, c, r, UNRELATED, uplink);
    }
    return found;
}

/* The index of the first rule that is a default deny, or n_rules. DOCKER-USER is the place for
 * rules about containers, so neither it nor anything before it counts. */
static size_t find_default_deny(const struct ruleset *t, const struct filter_chain *c,
                                const struct traffic *traffic)
{
    size_t at = 0;
    for (size_t i = 0; i < c->n_rules; i++)
        if (jumps_to(&c->rules[i], USER_CHAIN))
            at = i + 1;
    while (at < c->n_rules && !is_default_deny(t, c, &c->rules[at], traffic))
        at++;
    return at;
}

/* The index of the rule before which the jump belongs: after the last one before the default deny
 * that can decide on a packet. ufw logs packets as blocked in its last chains, so those stay behind
 * the jump. */
static size_t find_place(const struct filter_chain *c, size_t default_deny)
{
    size_t place = 0;
    for (size_t i = 0; i < default_deny; i++) {
        const struct filter_rule *r = &c->rules[i];
        if (jumps_to(r, "ufw-after-logging-forward") || jumps_to(r, "ufw6-after-logging-forward"))
            break;
        if (r->action != ACTION_NONE && r->action != ACTION_ACCEPT && !jumps_to(r, FORWARD_CHAIN))
            place = i + 1;
    }
    return place;
}

static void plan_our_chain(struct buf *changes, const struct ruleset *t,
                           const struct filter_chain *forward, const struct traffic *traffic)
{
    size_t jump = 0, default_deny = find_default_deny(t, forward, traffic);
    while (jump < forward->n_rules && strcmp(forward->rules[jump].text, "-A FORWARD " JUMP) != 0)
        jump++;
    bool has_jump = jump < forward->n_rules;
    if (!has_jump && !forward->policy_drop && default_deny == forward->n_rules)
        return;

    CLEANUP(buf_done) struct buf rules = {0};
    add_rules(&rules, traffic);
    if (!has_rules(ruleset_find(t, FORWARD_CHAIN), buf_str(&rules)))
        buf_addf(changes, ":" FORWARD_CHAIN " - [0:0]\n%s", buf_str(&rules));
    /* The jump only ever moves down: a rule that was inserted above it is meant to come first. */
    size_t place = find_place(forward, default_deny);
    if (!has_jump)
        buf_addf(changes, "-I FORWARD %zu " JUMP "\n", place + 1);
    else if (jump < place)
        buf_addf(changes, "-D FORWARD " JUMP "\n-I FORWARD %zu " JUMP "\n", place);
}

/* Administrators fill DOCKER-USER at boot and leave the jump to dockerd. Without the jump, ports
 * that they have closed would be open once Docker is gone. */
static bool has_unreachable_user_rules(const struct ruleset *t)
{
    const struct filter_chain *user = ruleset_find(t, USER_CHAIN);
    if (user == NULL || user->n_rules == 0)
        return false;
    for (size_t c = 0; c < t->n_chains; c++)
        for (size_t i = 0; i < t->chains[c]->n_rules; i++)
            if (jumps_to(&t->chains[c]->rules[i], USER_CHAIN))
                return false;
    return true;
}

char *forward_chain_plan(const struct ruleset *t, const struct traffic *traffic)
{
    assert(t->iptables != NULL);
    const struct filter_chain *forward = ruleset_find(t, "FORWARD");
    CLEANUP(buf_done) struct buf changes = {0};
    if (forward == NULL)
        return NULL;
    plan_our_chain(&changes, t, forward, traffic);
    if (has_unreachable_user_rules(t))
        buf_adds(&changes, "-I FORWARD 1 -j " USER_CHAIN "\n");
    return changes.len > 0 ? xasprintf("*filter\n%sCOMMIT\n", buf_str(&changes)) : NULL;
}
