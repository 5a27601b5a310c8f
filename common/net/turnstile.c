/* turnstile.c - see turnstile.h. */
#include "common/net/turnstile.h"

#include <assert.h>

#include "common/mem.h"

#define V6_PREFIX_BYTES 8

/* Those of one address. */
struct party {
    struct list link; /* turnstile.callers */
    struct list line;
    size_t inside, waiting;
    size_t key_len;
    uint8_t key[1 + 16];
};

void turnstile_init(struct turnstile *t, size_t inside_max, size_t waiting_max, uint64_t seed)
{
    *t = (struct turnstile){
        .inside_max = inside_max, .waiting_max = waiting_max, .inside_of_one_max = inside_max};
    map_init(&t->parties, seed);
    list_init(&t->callers);
}

void turnstile_done(struct turnstile *t)
{
    assert(t->inside == 0 && t->waiting == 0);
    map_done(&t->parties, NULL);
}

static struct party *party_of(struct turnstile *t, struct ip address)
{
    struct party key = {0};
    size_t n = address.family == AF_INET ? 4 : V6_PREFIX_BYTES;
    key.key[0] = (uint8_t)n;
    memcpy(key.key + 1, address.b, n);
    key.key_len = 1 + n;
    struct party *p = map_get(&t->parties, key.key, key.key_len);
    if (p != NULL)
        return p;
    p = xmemdup(&key, sizeof(key));
    list_init(&p->link);
    list_init(&p->line);
    map_set(&t->parties, p->key, p->key_len, p);
    return p;
}

static bool may_go_in(const struct turnstile *t, const struct party *p)
{
    return p->inside < t->inside_max - t->inside && p->inside < t->inside_of_one_max;
}

/* Keeps the party among the callers exactly while somebody of it waits. */
static void party_settle(struct turnstile *t, struct party *p)
{
    if (p->waiting == 0)
        list_remove(&p->link);
    else if (list_empty(&p->link))
        list_add_tail(&t->callers, &p->link);
    if (p->waiting > 0 || p->inside > 0)
        return;
    map_del(&t->parties, p->key, p->key_len);
    free(p);
}

bool turnstile_enter(struct turnstile *t, struct turnstile_place *place, struct ip address)
{
    struct party *p = party_of(t, address);
    *place = (struct turnstile_place){.party = p, .inside = p->waiting == 0 && may_go_in(t, p)};
    list_init(&place->link);
    if (place->inside) {
        p->inside++;
        t->inside++;
    } else {
        list_add_tail(&p->line, &place->link);
        p->waiting++;
        t->waiting++;
    }
    party_settle(t, p);
    return place->inside;
}

void turnstile_prefer(struct turnstile *t, struct turnstile_place *place)
{
    assert(place->party != NULL && !place->inside);
    list_remove(&place->party->link);
    list_insert_before(t->callers.next, &place->party->link);
}

struct turnstile_place *turnstile_excess(struct turnstile *t)
{
    struct party *most = NULL;
    if (t->waiting <= t->waiting_max)
        return NULL;
    LIST_FOR_EACH(p, &t->callers, struct party, link)
        if (most == NULL || p->waiting >= most->waiting) /* of equals who came last */
            most = p;
    struct turnstile_place *last = LIST_ENTRY(most->line.prev, struct turnstile_place, link);
    turnstile_leave(t, last);
    return last;
}

void turnstile_leave(struct turnstile *t, struct turnstile_place *place)
{
    struct party *p = STEAL(place->party);
    if (p == NULL)
        return;
    if (place->inside) {
        p->inside--;
        t->inside--;
    } else {
        list_remove(&place->link);
        p->waiting--;
        t->waiting--;
    }
    party_settle(t, p);
}

/* Few are passed over: who may not go in has as many inside as are free, or more. */
static struct party *next_caller(struct turnstile *t)
{
    if (t->inside == t->inside_max)
        return NULL;
    LIST_FOR_EACH(p, &t->callers, struct party, link)
        if (may_go_in(t, p))
            return p;
    return NULL;
}

struct turnstile_place *turnstile_next(struct turnstile *t)
{
    struct party *p = next_caller(t);
    if (p == NULL)
        return NULL;
    struct turnstile_place *place = LIST_FIRST(&p->line, struct turnstile_place, link);
    list_remove(&p->link); /* behind the others, if it goes on calling */
    list_remove(&place->link);
    place->inside = true;
    p->waiting--;
    t->waiting--;
    p->inside++;
    t->inside++;
    party_settle(t, p);
    return place;
}
