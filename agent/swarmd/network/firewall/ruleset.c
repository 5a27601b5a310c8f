/* ruleset.c - see ruleset.h. */
#include "agent/swarmd/network/firewall/ruleset.h"

#include "common/mem.h"

struct ruleset *ruleset_new(const char *name, const char *iptables, uint8_t family)
{
    struct ruleset *t = xcalloc(1, sizeof(*t));
    t->name = xstrdup(name);
    t->iptables = iptables;
    t->family = family;
    map_init(&t->by_name, 0); /* only root chooses the keys */
    return t;
}

static void chain_free(void *chain)
{
    struct filter_chain *c = chain;
    for (size_t i = 0; i < c->n_rules; i++) {
        struct filter_rule *r = &c->rules[i];
        for (size_t k = 0; k < r->n_matches; k++)
            free(r->matches[k].values);
        free(r->matches);
        free(r->target);
        free(r->text);
    }
    free(c->rules);
    free(c->name);
    free(c);
}

void ruleset_free(struct ruleset *t)
{
    if (t == NULL)
        return;
    map_done(&t->by_name, chain_free);
    free(t->chains);
    free(t->name);
    free(t);
}

void ruleset_freep(struct ruleset **t)
{
    ruleset_free(*t);
}

struct filter_chain *ruleset_find(const struct ruleset *t, const char *chain)
{
    return map_gets(&t->by_name, chain);
}

/* Makes room for element `n`: the capacity is the next power of two. */
static void *grow(void *array, size_t n, size_t size)
{
    return (n & (n - 1)) == 0 ? xreallocarray(array, n == 0 ? 1 : 2 * n, size) : array;
}

struct filter_chain *ruleset_chain(struct ruleset *t, const char *chain)
{
    struct filter_chain *c = ruleset_find(t, chain);
    if (c != NULL)
        return c;
    c = xcalloc(1, sizeof(*c));
    c->name = xstrdup(chain);
    c->index = t->n_chains;
    t->chains = grow(t->chains, t->n_chains, sizeof(struct filter_chain *));
    t->chains[t->n_chains++] = c;
    map_sets(&t->by_name, c->name, c);
    return c;
}

struct filter_rule *ruleset_add_rule(struct filter_chain *c)
{
    c->rules = grow(c->rules, c->n_rules, sizeof(*c->rules));
    c->rules[c->n_rules] = (struct filter_rule){0};
    return &c->rules[c->n_rules++];
}

void ruleset_add_match(struct filter_rule *r, enum match_field field, bool negated,
                       const char *values)
{
    r->matches = grow(r->matches, r->n_matches, sizeof(*r->matches));
    r->matches[r->n_matches++] = (struct match){field, negated, xstrdup(values)};
}

static bool names_interface(const struct match *m, const char *name)
{
    if (m->field != FIELD_IN && m->field != FIELD_OUT)
        return false;
    CLEANUP(freep) char *list = xasprintf(",%s,", m->values);
    CLEANUP(freep) char *item = xasprintf(",%s,", name);
    return strstr(list, item) != NULL;
}

bool ruleset_names_interface(const struct ruleset *t, const char *name)
{
    for (size_t c = 0; c < t->n_chains; c++)
        for (size_t i = 0; i < t->chains[c]->n_rules; i++) {
            const struct filter_rule *r = &t->chains[c]->rules[i];
            for (size_t k = 0; k < r->n_matches; k++)
                if (names_interface(&r->matches[k], name))
                    return true;
        }
    return false;
}
