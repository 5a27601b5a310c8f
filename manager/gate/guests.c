/* guests.c - see guests.h. */
#include "manager/gate/guests.h"

#include <assert.h>
#include <stdlib.h>

#include "common/mem.h"

void guests_init(struct guests *gs, uint64_t seed)
{
    map_init(&gs->by_node, seed);
}

static void guest_free(void *p)
{
    const struct guest *guest = p;
    assert(guest->n_connections == 0);
    free(p);
}

void guests_done(struct guests *gs)
{
    map_done(&gs->by_node, guest_free);
}

static struct guest *guest_of(struct guests *gs, struct id node)
{
    struct guest *guest = map_get(&gs->by_node, node.b, ID_BYTES);
    if (guest == NULL) {
        guest = xcalloc(1, sizeof(*guest));
        guest->node = node;
        list_init(&guest->connections);
        map_set(&gs->by_node, node.b, ID_BYTES, guest);
    }
    return guest;
}

struct guest_connection *guests_enter(struct guests *gs, struct id node, struct guest_connection *c)
{
    struct guest *guest = guest_of(gs, node);
    struct guest_connection *oldest = NULL;
    if (guest->n_connections == GUEST_CONNECTIONS_MAX) {
        oldest = LIST_FIRST(&guest->connections, struct guest_connection, link);
        guests_leave(oldest);
    }
    c->guest = guest;
    list_add_tail(&guest->connections, &c->link);
    guest->n_connections++;
    return oldest;
}

struct guest_connection *guests_oldest(const struct guests *gs, struct id node)
{
    struct guest *guest = map_get(&gs->by_node, node.b, ID_BYTES);
    return guest != NULL ? LIST_FIRST(&guest->connections, struct guest_connection, link) : NULL;
}

void guests_leave(struct guest_connection *c)
{
    if (c->guest == NULL)
        return;
    c->guest->n_connections--;
    c->guest = NULL;
    list_remove(&c->link);
}

void guests_forget(struct guests *gs, struct id node)
{
    struct guest *guest = map_del(&gs->by_node, node.b, ID_BYTES);
    if (guest == NULL)
        return;
    while (guest->n_connections > 0)
        guests_leave(LIST_FIRST(&guest->connections, struct guest_connection, link));
    free(guest);
}

void guests_allow_renewals(struct guests *gs)
{
    size_t it = 0;
    for (struct guest *guest; (guest = map_next(&gs->by_node, &it, NULL, NULL)) != NULL;)
        guest->renewals.used = 0;
}

static bool allowance_take(struct allowance *a, unsigned max, uint64_t every_ms, uint64_t now_ms)
{
    uint64_t back = (now_ms - a->since_ms) / every_ms;
    if (back >= a->used) {
        a->used = 0;
        a->since_ms = now_ms;
    } else {
        a->used -= (unsigned)back;
        a->since_ms += back * every_ms;
    }
    if (a->used == max)
        return false;
    a->used++;
    return true;
}

/* Who has lost its place is closing, and gets nothing more. */
bool guest_may_renew(struct guest_connection *c, uint64_t now_ms)
{
    return c->guest != NULL &&
           allowance_take(&c->guest->renewals, GUEST_RENEWALS_MAX, GUEST_RENEWAL_MS, now_ms);
}

bool guest_may_begin_session(struct guest_connection *c, uint64_t now_ms)
{
    return c->guest != NULL &&
           allowance_take(&c->guest->sessions, GUEST_SESSIONS_MAX, GUEST_SESSION_MS, now_ms);
}

bool guest_may_attach(struct guest_connection *c, uint64_t now_ms)
{
    return c->guest != NULL &&
           allowance_take(&c->guest->attaches, GUEST_ATTACHES_MAX, GUEST_ATTACH_MS, now_ms);
}
