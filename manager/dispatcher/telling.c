/* telling.c - what nodes are told of themselves and of the managers, when it changes: NODE_CHANGED,
 * soon, and to some of them per turn of the loop. */
#include "common/mem.h"
#include "manager/dispatcher/peers.h"
#include "manager/store/change/change.h"
#include "proto/message.h"

#define GATHER_MS  20
#define TURN_NODES 128

static void on_tell_turn(struct defer *turn);
static void on_tell_timer(struct timer *t);
static void send_node_changed(struct peer *p, bool removed, Manager **managers, size_t n_managers);

void telling_init(struct dispatcher *d)
{
    timer_init(&d->tell_timer, d->loop, on_tell_timer);
    defer_init(&d->tell_turn, d->loop, on_tell_turn);
}

void telling_stop(struct dispatcher *d)
{
    timer_stop(&d->tell_timer);
    defer_cancel(&d->tell_turn);
}

void peer_tell_soon(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    p->to_tell = true;
    if (!timer_running(&d->tell_timer))
        timer_start(&d->tell_timer, GATHER_MS);
}

void dispatcher_tell(struct dispatcher *d)
{
    d->tell_all = true;
    if (!timer_running(&d->tell_timer))
        timer_start(&d->tell_timer, GATHER_MS);
}

void peer_tell_removed(struct peer *p)
{
    send_node_changed(p, true, NULL, 0);
}

NodeSpec__Role dispatcher_role_of(const struct node *n)
{
    return node_manages(n) ? NODE_SPEC__ROLE__MANAGER : NODE_SPEC__ROLE__WORKER;
}

void dispatcher_managers_free(Manager **list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        object_free(list[i]);
    free(list);
}

/* Tells some of those who are to be told; the others in the next turns. */
static void on_tell_turn(struct defer *turn)
{
    struct dispatcher *d = CONTAINER_OF(turn, struct dispatcher, tell_turn);
    size_t n_managers, it = 0, told = 0;
    Manager **managers = d->ops->managers(d->arg, &n_managers);
    for (struct peer *p; (p = map_next(&d->peers, &it, NULL, NULL)) != NULL;) {
        if (!p->to_tell)
            continue;
        if (told++ == TURN_NODES) {
            defer_call(&d->tell_turn);
            break;
        }
        p->to_tell = false;
        if (p->conn != NULL)
            send_node_changed(p, false, managers, n_managers);
    }
    dispatcher_managers_free(managers, n_managers);
}

static void on_tell_timer(struct timer *t)
{
    struct dispatcher *d = CONTAINER_OF(t, struct dispatcher, tell_timer);
    size_t it = 0;
    for (struct peer *p; d->tell_all && (p = map_next(&d->peers, &it, NULL, NULL)) != NULL;)
        p->to_tell = true;
    d->tell_all = false;
    defer_call(&d->tell_turn);
}

/* `managers` is borrowed: the same for all. */
static void send_node_changed(struct peer *p, bool removed, Manager **managers, size_t n_managers)
{
    struct dispatcher *d = p->dispatcher;
    const struct node *n = store_node(d->store, p->id);
    NodeChanged c = NODE_CHANGED__INIT;
    c.removed = removed;
    if (n != NULL) {
        c.role = dispatcher_role_of(n);
        c.certificate_life_ns = d->certificate_life_ns;
        c.roots = d->roots;
        c.is_pending = p->is_pending = n->o->state == NODE__STATE__UNKNOWN;
        c.n_node_labels = n->o->spec->n_labels;
        c.node_labels = n->o->spec->labels;
        if (c.role == NODE_SPEC__ROLE__MANAGER)
            c.manager = d->ops->material(d->arg, p->id);
        c.managers = managers;
        c.n_managers = n_managers;
    }
    size_t len = node_changed__get_packed_size(&c);
    uint8_t *out = xmalloc(len);
    node_changed__pack(&c, out);
    (void)p->wire->note(p->conn, METHOD__NODE_CHANGED, out,
                        len); /* said again at the next change */
    mem_wipe(out, len);
    free(out);
    message_wipe_free(c.manager);
}
