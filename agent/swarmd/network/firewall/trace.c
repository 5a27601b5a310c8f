/* trace.c - see trace.h. */
#include "agent/swarmd/network/firewall/trace.h"

#include <assert.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>
#include <strings.h>

#include "common/mem.h"

#define DEPTH_MAX       64 /* nested jumps; nftables allows 16 */
#define VALUE_BYTES_MAX 64

enum truth { NO, MAYBE, YES };

struct tracer {
    const struct ruleset *table;
    const struct packet *packet;
    struct trace *by_chain; /* results so far; no outcomes: not visited */
    unsigned depth;
};

/* ---- conditions ---- */

static enum truth truth_of(bool b)
{
    return b ? YES : NO;
}

static enum truth test_interface(const char *name, const char *value)
{
    size_t n = strlen(value);
    if (name == NULL)
        return NO;
    if (n > 0 && value[n - 1] == '+')
        return truth_of(strncmp(name, value, n - 1) == 0);
    return truth_of(strcmp(name, value) == 0);
}

static enum truth test_number(unsigned long number, const char *value)
{
    if (number == 0 || !isdigit((unsigned char)value[0]))
        return MAYBE;
    char *end;
    unsigned long first = strtoul(value, &end, 10);
    unsigned long last = *end == ':' ? strtoul(end + 1, NULL, 10) : first;
    return truth_of(first <= number && number <= last);
}

static enum truth test_protocol(uint8_t protocol, const char *value)
{
    static const struct {
        const char *name;
        uint8_t number;
    } names[] = {
        {"tcp", IPPROTO_TCP}, {"udp", IPPROTO_UDP}, {"sctp", IPPROTO_SCTP}, {"esp", IPPROTO_ESP}};
    if (strcmp(value, "ether") == 0) /* a header that every packet here has */
        return YES;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (strcmp(value, names[i].name) == 0)
            return truth_of(protocol == names[i].number);
    return isdigit((unsigned char)value[0]) ? test_number(protocol, value) : NO;
}

static bool is_routable(struct ip ip)
{
    bool is_multicast = ip.family == AF_INET ? ip.b[0] >= 224 : ip.b[0] == 0xff;
    return !is_multicast && !ip_is_loopback(ip) && !ip_is_link_local(ip);
}

static enum truth test_address(struct cidr known, const char *value)
{
    struct cidr c;
    if (ip_parse(value, &c.ip))
        c.bits = c.ip.family == AF_INET ? 32 : 128;
    else if (!cidr_parse(value, &c))
        return MAYBE;
    if (c.bits == 0)
        return YES;
    if (ip_is_none(known.ip))
        return is_routable(c.ip) ? MAYBE : NO;
    if (!cidr_overlaps(c, known))
        return NO;
    return c.bits <= known.bits ? YES : MAYBE;
}

static enum truth test_conntrack(const struct packet *p, const char *value)
{
    if (strcasecmp(value, "new") == 0)
        return truth_of(!p->is_reply);
    if (strcasecmp(value, "established") == 0)
        return truth_of(p->is_reply);
    if (strcasecmp(value, "dnat") == 0)
        return truth_of(p->is_dnat);
    if (strcasecmp(value, "related") == 0 || strcasecmp(value, "invalid") == 0 ||
        strcasecmp(value, "untracked") == 0)
        return NO;
    return MAYBE;
}

static enum truth test_value(const struct packet *p, enum match_field field, const char *value)
{
    if (strcmp(value, "?") == 0)
        return MAYBE;
    switch (field) {
    case FIELD_IN:
        return test_interface(p->in, value);
    case FIELD_OUT:
        return test_interface(p->out, value);
    case FIELD_FAMILY:
        return truth_of(p->family == AF_INET
                            ? strcmp(value, "ip") == 0 || strcmp(value, "ipv4") == 0
                            : strcmp(value, "ip6") == 0 || strcmp(value, "ipv6") == 0);
    case FIELD_PROTOCOL:
        return test_protocol(p->protocol, value);
    case FIELD_PORT:
        return test_number(p->port, value);
    case FIELD_ORIGINAL_PORT:
        return test_number(p->original_port, value);
    case FIELD_SOURCE:
        return test_address(p->source, value);
    case FIELD_DESTINATION:
        return test_address(p->destination, value);
    case FIELD_DESTINATION_TYPE:
        return truth_of(strcasecmp(value, p->out == NULL ? "local" : "unicast") == 0);
    case FIELD_CONNTRACK:
        return test_conntrack(p, value);
    case FIELD_UNKNOWN:
        break;
    }
    return MAYBE;
}

static enum truth test_match(const struct packet *p, const struct match *m)
{
    enum truth any = m->field == FIELD_UNKNOWN ? MAYBE : NO;
    for (const char *at = m->values; *at != '\0' && any != YES; at += strspn(at, ",")) {
        char value[VALUE_BYTES_MAX] = "?";
        size_t n = strcspn(at, ",");
        if (n < sizeof(value))
            (void)snprintf(value, sizeof(value), "%.*s", (int)n, at);
        enum truth one = test_value(p, m->field, value);
        any = one > any ? one : any;
        at += n;
    }
    return m->negated && any != MAYBE ? truth_of(any == NO) : any;
}

static enum truth test_rule(const struct packet *p, const struct filter_rule *r)
{
    enum truth all = YES;
    for (size_t i = 0; i < r->n_matches && all != NO; i++) {
        enum truth one = test_match(p, &r->matches[i]);
        all = one < all ? one : all;
    }
    return all;
}

/* ---- rules and chains ---- */

static unsigned replace(unsigned outcomes, unsigned from, unsigned to)
{
    return (outcomes & from) != 0 ? (outcomes & ~from) | to : outcomes;
}

static struct trace run_chain(struct tracer *t, const struct filter_chain *c);

static struct trace run_rule(struct tracer *t, const struct filter_chain *c,
                             const struct filter_rule *r)
{
    enum truth matches = r->action == ACTION_NONE ? NO : test_rule(t->packet, r);
    struct trace result = {.outcomes = OUTCOME_NEXT};
    if (matches == NO)
        return result;
    if (r->action == ACTION_JUMP || r->action == ACTION_GOTO)
        result = run_chain(t, ruleset_find(t->table, r->target));
    else if (r->action == ACTION_DROP)
        result = (struct trace){OUTCOME_DROP, c, r};
    else if (r->action == ACTION_UNKNOWN)
        result.outcomes |= OUTCOME_ACCEPT;
    else
        result.outcomes = r->action == ACTION_ACCEPT ? OUTCOME_ACCEPT : OUTCOME_RETURN;
    if (r->action == ACTION_JUMP)
        result.outcomes = replace(result.outcomes, OUTCOME_RETURN, OUTCOME_NEXT);
    if (matches == MAYBE)
        result.outcomes |= OUTCOME_NEXT;
    return result;
}

static struct trace run_chain(struct tracer *t, const struct filter_chain *c)
{
    const struct trace unknown = {.outcomes = OUTCOME_ACCEPT | OUTCOME_RETURN};
    if (c == NULL || t->depth == DEPTH_MAX)
        return unknown;
    assert(c->index < t->table->n_chains);
    if (t->by_chain[c->index].outcomes != 0)
        return t->by_chain[c->index];
    t->by_chain[c->index] = unknown; /* ends a loop of jumps */
    t->depth++;
    struct trace result = {.outcomes = OUTCOME_NEXT};
    for (size_t i = 0; i < c->n_rules && (result.outcomes & OUTCOME_NEXT) != 0; i++) {
        struct trace step = run_rule(t, c, &c->rules[i]);
        unsigned outcomes = replace(result.outcomes, OUTCOME_NEXT, step.outcomes);
        if ((step.outcomes & OUTCOME_DROP) != 0)
            result = step;
        result.outcomes = outcomes;
    }
    t->depth--;
    result.outcomes = replace(result.outcomes, OUTCOME_NEXT, OUTCOME_RETURN);
    t->by_chain[c->index] = result;
    return result;
}

struct trace trace_chain(const struct ruleset *t, const struct filter_chain *c,
                         const struct packet *p)
{
    assert(c->hook != HOOK_NONE);
    CLEANUP(freep) struct trace *by_chain = xcalloc(t->n_chains, sizeof(*by_chain));
    struct trace result = run_chain(&(struct tracer){t, p, by_chain, 0}, c);
    if (c->policy_drop && (result.outcomes & OUTCOME_RETURN) != 0)
        result = (struct trace){result.outcomes, c, NULL};
    result.outcomes =
        replace(result.outcomes, OUTCOME_RETURN, c->policy_drop ? OUTCOME_DROP : OUTCOME_ACCEPT);
    return result;
}

struct trace trace_rule(const struct ruleset *t, const struct filter_chain *c,
                        const struct filter_rule *r, const struct packet *p)
{
    CLEANUP(freep) struct trace *by_chain = xcalloc(t->n_chains, sizeof(*by_chain));
    return run_rule(&(struct tracer){t, p, by_chain, 0}, c, r);
}
