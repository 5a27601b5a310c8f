/* enforcer.c - see enforcer.h. */
#include "agent/swarmd/network/overlay/policy/enforcer.h"

#include <assert.h>
#include <string.h>

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "common/buf.h"
#include "common/mem.h"

enum table_state {
    TABLE_CURRENT,
    TABLE_STALE,     /* it has to be compared */
    TABLE_INHERITED, /* an earlier swarmd's, which stays as long as it exists */
};

struct enforcer {
    struct nft *nft;
    struct policy_rules rules;
    struct map allowed; /* struct policy_caller, by its IPv4 address */
    enum table_state state;
    uint32_t foreign_commits; /* when the table was last compared */

    struct map counted; /* the set of struct policy_connection at the last reading */
    uint64_t overflow;  /* likewise */
};

struct enforcer *enforcer_new(struct nft *n)
{
    struct enforcer *f = xcalloc(1, sizeof(*f));
    f->nft = n;
    f->state = TABLE_STALE;
    map_init(&f->allowed, 0);
    map_init(&f->counted, 0);
    return f;
}

void enforcer_free(struct enforcer *f)
{
    if (f == NULL)
        return;
    map_done(&f->allowed, free);
    map_done(&f->counted, NULL);
    free(f);
}

/* ---------------------------------------------------------------- the table */

/* `list` holds struct policy_address. */
static void add_addresses(struct buf *list, const struct policy_caller *c)
{
    buf_add(list, &(struct policy_address){c->v4, c->rules}, sizeof(struct policy_address));
    if (!ip_is_none(c->v6))
        buf_add(list, &(struct policy_address){c->v6, c->rules}, sizeof(struct policy_address));
}

static const struct policy_address *addresses_of(const struct buf *list)
{
    return (const void *)list->data;
}

static size_t count_of(const struct buf *list)
{
    return list->len / sizeof(struct policy_address);
}

/* The transactions in the namespace that did not come through our socket. */
static int read_foreign_commits(const struct enforcer *f, uint32_t *ret, struct err *e)
{
    int rv = nft_read_generation(f->nft, ret, e);
    *ret -= nft_commits(f->nft);
    return rv;
}

static int write_table(struct enforcer *f, const struct policy_inbound_devices *in, struct err *e)
{
    CLEANUP(buf_done) struct buf all = {0};
    const struct policy_caller *c;
    const uint32_t commits = nft_commits(f->nft);
    for (size_t it = 0; (c = map_next(&f->allowed, &it, NULL, NULL)) != NULL;)
        add_addresses(&all, c);
    int rv = read_foreign_commits(f, &f->foreign_commits, e);
    if (rv == 0)
        rv = policy_table_ensure(f->nft, &f->rules, in, addresses_of(&all), count_of(&all), e);
    f->state = rv == 0 ? TABLE_CURRENT : TABLE_STALE;
    if (commits != nft_commits(f->nft))
        f->overflow = 0;
    return rv;
}

static void take_caller(struct enforcer *f, const struct policy_caller *c, struct buf *revoked,
                        struct buf *allowed)
{
    const struct policy_caller *old = map_get(&f->allowed, c->v4.b, 4);
    if (old != NULL && id_equal(old->service, c->service) && ip_equal(old->v6, c->v6) &&
        (c->is_nameless || old->rules == c->rules))
        return;
    if (old != NULL) {
        add_addresses(revoked, old);
        free(map_del(&f->allowed, c->v4.b, 4));
    }
    if (c->rules != 0) {
        add_addresses(allowed, c);
        map_set(&f->allowed, c->v4.b, 4, xmemdup(c, sizeof(*c)));
    }
}

int enforcer_update(struct enforcer *f, const struct policy_update *u,
                    const struct policy_inbound_devices *in, struct err *e)
{
    CLEANUP(buf_done) struct buf revoked = {0}, allowed = {0};
    assert(u->kind >= POLICY_REPLACE);
    if (u->kind != POLICY_CALLERS) {
        f->rules = u->rules;
        f->state = u->kind == POLICY_ADOPT ? TABLE_INHERITED : TABLE_STALE;
        map_done(&f->allowed, free);
        map_init(&f->allowed, 0);
    }
    for (size_t i = 0; i < u->n_callers; i++)
        take_caller(f, &u->callers[i], &revoked, &allowed);
    if (f->state == TABLE_INHERITED && policy_table_exists(f->nft))
        return 0;
    if (f->state == TABLE_CURRENT &&
        (revoked.len + allowed.len == 0 ||
         policy_table_change(f->nft, &f->rules, addresses_of(&revoked), count_of(&revoked),
                             addresses_of(&allowed), count_of(&allowed), NULL) == 0))
        return 0;
    return write_table(f, in, e);
}

int enforcer_check(struct enforcer *f, const struct policy_inbound_devices *in, bool *ret_repaired,
                   struct err *e)
{
    const uint32_t commits = nft_commits(f->nft);
    uint32_t foreign_commits = 0;
    *ret_repaired = false;
    if (f->state == TABLE_INHERITED && policy_table_exists(f->nft))
        return 0;
    if (f->state == TABLE_CURRENT && read_foreign_commits(f, &foreign_commits, NULL) == 0 &&
        foreign_commits == f->foreign_commits)
        return 0;
    int rv = write_table(f, in, e);
    *ret_repaired = commits != nft_commits(f->nft);
    return rv;
}

/* ---------------------------------------------------------------- refused connections */

struct reading {
    const struct map *before;
    struct map now;
    struct buf fresh; /* struct policy_connection */
};

static void on_connection(void *arg, const struct policy_connection *c)
{
    struct reading *r = arg;
    _Static_assert(sizeof(*c) == sizeof(c->from) + 5, "a key must have no padding");
    if (map_set(&r->now, c, sizeof(*c), r) == NULL && map_get(r->before, c, sizeof(*c)) == NULL)
        buf_add(&r->fresh, c, sizeof(*c));
}

/* What a failed reading misses, the next one finds. */
void enforcer_read_refused(struct enforcer *f, struct policy_refused *ret)
{
    struct reading r = {.before = &f->counted};
    uint64_t overflow = 0;
    map_init(&r.now, 0);
    *ret = (struct policy_refused){0};
    if (policy_table_read_refused(f->nft, on_connection, &r, &overflow, NULL) < 0) {
        map_done(&r.now, NULL);
        buf_done(&r.fresh);
        return;
    }
    ret->connections = (void *)r.fresh.data;
    ret->n = r.fresh.len / sizeof(*ret->connections);
    ret->n_unknown = overflow > f->overflow ? overflow - f->overflow : 0;
    map_done(&f->counted, NULL);
    f->counted = r.now;
    f->overflow = overflow;
}
