/* networks.c - see networks.h. */
#include "manager/allocator/networks.h"

#include <assert.h>

#include "common/log.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "manager/store/withdrawn.h"
#include "proto/task_state.h"

#define TASKS_A_TURN 10000 /* 1 to 2 ms */

static void free_view(void *view)
{
    struct network_view *v = view;
    address_set_done(&v->addresses);
    free(v->held);
    free(v);
}

void networks_init(struct networks *n, const struct store *store, int64_t now_ns)
{
    *n = (struct networks){.store = store};
    map_init(&n->views, 0);
    holds_init(&n->holds, store, now_ns);
}

void networks_done(struct networks *n)
{
    map_done(&n->views, free_view);
    holds_done(&n->holds);
    free(n->grants);
    *n = (struct networks){0};
}

struct network_view *networks_get(const struct networks *n, struct id id)
{
    return map_get(&n->views, id.b, ID_BYTES);
}

static void hold(struct networks *n, struct id network, uint32_t number)
{
    struct network_view *v = networks_get(n, network);
    if (v != NULL)
        address_set_hold(&v->addresses, number);
}

static void release(struct networks *n, struct id network, uint32_t number)
{
    struct network_view *v = networks_get(n, network);
    if (v != NULL)
        address_set_release(&v->addresses, number);
}

/* ---------------------------------------------------------------- what the store says */

/* Nodes keep their numbers when another network becomes the ingress network. */
static void read_nodes(struct networks *n)
{
    for (const struct node *node = store_next_node(n->store, NULL); node != NULL;
         node = store_next_node(n->store, node))
        hold(n, n->ingress, node->o->ingress_address);
}

static void read_network(struct networks *n, const struct resource *r)
{
    struct network_view *v = networks_get(n, r->id);
    if (v != NULL) {
        address_set_extend(&v->addresses, r->o->network);
        if (r->o->network->ingress)
            read_nodes(n); /* some may have had numbers that were none before */
        return;
    }
    v = xcalloc(1, sizeof(*v));
    v->id = r->id;
    address_set_init(&v->addresses, r->o->network);
    (void)map_set(&n->views, v->id.b, ID_BYTES, v);
    if (r->o->network->ingress) {
        n->ingress = r->id;
        read_nodes(n);
    }
}

static void remove_network(struct networks *n, struct id id)
{
    struct network_view *v = map_del(&n->views, id.b, ID_BYTES);
    if (v != NULL)
        free_view(v);
    if (id_equal(id, n->ingress))
        n->ingress = (struct id){0};
}

void networks_on_withdrawn(struct networks *n, struct id service)
{
    const struct service *svc = store_service(n->store, service);
    holds_note(&n->holds, service);
    for (size_t i = 0; svc != NULL && i < svc->o->n_withdrawn; i++)
        hold(n, field_id(svc->o->withdrawn[i]->network_id), svc->o->withdrawn[i]->address);
}

static void read_all_but_tasks(struct networks *n)
{
    map_done(&n->views, free_view);
    n->ingress = (struct id){0};
    for (const struct resource *r = store_next_resource(n->store, NULL); r != NULL;
         r = store_next_resource(n->store, r))
        if (r->o->network != NULL)
            read_network(n, r);
    for (const struct service *svc = store_next_service(n->store, NULL); svc != NULL;
         svc = store_next_service(n->store, svc)) {
        for (size_t i = 0; i < svc->o->n_vips; i++)
            hold(n, field_id(svc->o->vips[i]->network_id), svc->o->vips[i]->address);
        networks_on_withdrawn(n, svc->id);
    }
}

/* The next address to be given is the one behind that of the newest task, as if this allocator had
 * given it itself: ended tasks count, too. */
static void read_task(struct networks *n, const struct task *t)
{
    size_t n_numbers;
    const uint32_t *numbers = task_addresses(t, &n_numbers);
    for (size_t i = 0; i < n_numbers; i++) {
        struct network_view *v = networks_get(n, t->spec->networks[i]);
        if (v == NULL)
            continue;
        if (!task_state_is_over(task_state(t)))
            address_set_hold(&v->addresses, numbers[i]);
        if (t->created_at_ns >= v->newest_ns) {
            v->newest_ns = t->created_at_ns;
            v->addresses.last = numbers[i];
        }
    }
}

bool networks_read(struct networks *n)
{
    if (n->is_read)
        return true;
    /* NULL: this is the first turn, or the task has gone since the last. From the beginning. */
    const struct task *t = id_is_none(n->read_to) ? NULL : store_task(n->store, n->read_to);
    if (t == NULL)
        read_all_but_tasks(n);
    for (size_t i = 0; i < TASKS_A_TURN; i++) {
        t = store_next_task(n->store, t);
        if (t == NULL) {
            n->is_read = true;
            return true;
        }
        read_task(n, t);
        n->read_to = t->id;
    }
    return false;
}

void networks_forget(struct networks *n)
{
    n->is_read = false;
    n->read_to = (struct id){0};
}

static void on_node_event(struct networks *n, const struct store_event *e)
{
    const struct node *node = store_node(n->store, e->id);
    if (node !=
        NULL) /* it may get its number when another network is the ingress network already */
        hold(n, n->ingress, node->o->ingress_address);
}

static void on_network_event(struct networks *n, const struct store_event *e)
{
    const struct resource *r = store_resource(n->store, e->id);
    if (r != NULL && r->o->network != NULL)
        read_network(n, r);
    else
        remove_network(n, e->id);
}

void networks_on_freed(struct networks *n, struct id network, uint32_t number)
{
    release(n, id_is_none(network) ? n->ingress : network, number);
}

void networks_on_event(struct networks *n, const struct store_event *e)
{
    if (e->kind == OBJECT_KIND__OBJECT_NODE)
        on_node_event(n, e);
    else if (e->kind == OBJECT_KIND__OBJECT_RESOURCE && e->resource == RESOURCE__KIND__NETWORK)
        on_network_event(n, e);
}

/* ---------------------------------------------------------------- giving */

static void add_grant(struct networks *n, struct grant g)
{
    const struct task *t = store_task(n->store, g.owner);
    if (t != NULL)
        g.service = t->spec->service_id;
    if (n->n_grants == n->cap_grants) {
        n->cap_grants = n->cap_grants == 0 ? 64 : 2 * n->cap_grants;
        n->grants = xreallocarray(n->grants, n->cap_grants, sizeof(*n->grants));
    }
    n->grants[n->n_grants++] = g;
}

static size_t count_reclaimable(struct networks *n, struct network_view *v)
{
    if (v->held == NULL) {
        v->held = holds_on(&n->holds, v->id, &v->n_held);
        n->has_read_holds = true;
    }
    return v->n_held - v->n_reclaimed;
}

size_t networks_room(struct networks *n, struct network_view *v)
{
    return address_set_room(&v->addresses) + count_reclaimable(n, v);
}

static uint32_t reclaim(struct networks *n, struct network_view *v, struct id owner)
{
    if (count_reclaimable(n, v) == 0)
        return 0;
    const struct hold *h = &v->held[v->n_reclaimed++];
    add_grant(n, (struct grant){
                     .network = v->id, .owner = owner, .holder = h->service, .number = h->number});
    return h->number;
}

uint32_t networks_take(struct networks *n, struct id network, struct id owner)
{
    assert(n->is_read);
    struct network_view *v = networks_get(n, network);
    uint32_t number = v != NULL ? address_set_take(&v->addresses) : 0;
    if (number == 0)
        return v != NULL ? reclaim(n, v, owner) : 0;
    if (v->addresses.used <= v->addresses.usable / 2)
        v->is_told = false;
    add_grant(n, (struct grant){.network = network, .owner = owner, .number = number});
    return number;
}

bool networks_take_this(struct networks *n, struct id network, uint32_t number, struct id owner)
{
    assert(n->is_read);
    struct network_view *v = networks_get(n, network);
    if (v == NULL || address_set_is_held(&v->addresses, number))
        return false;
    address_set_hold(&v->addresses, number);
    add_grant(n, (struct grant){.network = network, .owner = owner, .number = number});
    return true;
}

void networks_pass_on(struct networks *n, struct id network, uint32_t number, struct id former,
                      struct id owner)
{
    add_grant(
        n, (struct grant){.network = network, .owner = owner, .former = former, .number = number});
}

void networks_undo(struct networks *n, size_t mark)
{
    while (n->n_grants > mark) {
        const struct grant *g = &n->grants[--n->n_grants];
        if (!id_is_none(g->holder))
            networks_get(n, g->network)->n_reclaimed--;
        else if (id_is_none(g->former))
            release(n, g->network, g->number);
    }
}

void networks_add_releases(const struct networks *n, Change *c)
{
    for (size_t i = 0; i < n->n_grants; i++)
        if (!id_is_none(n->grants[i].holder))
            change_release_address(c, n->grants[i].holder, n->grants[i].network,
                                   n->grants[i].number);
}

static bool task_has(const struct task *t, const struct grant *g)
{
    size_t n;
    const uint32_t *numbers = task_addresses(t, &n);
    for (size_t i = 0; i < n && !task_state_is_over(task_state(t)); i++)
        if (numbers[i] == g->number && id_equal(t->spec->networks[i], g->network))
            return true;
    return false;
}

static bool service_has(const struct service *svc, const struct grant *g)
{
    for (size_t i = 0; i < svc->o->n_vips; i++)
        if (svc->o->vips[i]->address == g->number &&
            id_equal(field_id(svc->o->vips[i]->network_id), g->network))
            return true;
    return false;
}

static bool is_given(const struct store *s, const struct grant *g)
{
    const struct task *t = store_task(s, g->owner);
    if (t != NULL)
        return task_has(t, g);
    const struct service *svc = store_service(s, g->owner);
    if (svc != NULL)
        return service_has(svc, g);
    const struct node *node = store_node(s, g->owner);
    return node != NULL && node->o->ingress_address == g->number;
}

static bool is_kept(const struct store *s, const struct grant *g)
{
    const struct task *t = id_is_none(g->former) ? NULL : store_task(s, g->former);
    return t != NULL && task_has(t, g);
}

/* A service holds it still, or holds it already: the task that it was given to has ended since. */
static bool is_withdrawn(const struct store *s, const struct grant *g)
{
    const struct service *holder = store_service(s, g->holder);
    const struct service *heir = store_service(s, g->service);
    return (holder != NULL && withdrawn_has(holder, g->network, g->number)) ||
           (heir != NULL && withdrawn_has(heir, g->network, g->number));
}

static void forget_holds(struct networks *n)
{
    struct network_view *v = NULL;
    for (size_t it = 0; n->has_read_holds && (v = map_next(&n->views, &it, NULL, NULL)) != NULL;) {
        free(STEAL(v->held));
        v->n_held = v->n_reclaimed = 0;
    }
    n->has_read_holds = false;
}

/* Of an address that was passed on the store has said that it is free. */
void networks_settle(struct networks *n)
{
    for (size_t i = 0; i < n->n_grants; i++) {
        const struct grant *g = &n->grants[i];
        if (is_given(n->store, g) || is_kept(n->store, g) || is_withdrawn(n->store, g))
            hold(n, g->network, g->number);
        else
            release(n, g->network, g->number);
    }
    n->n_grants = 0;
    forget_holds(n);
}

char *networks_why_none(struct networks *n, struct id network)
{
    struct network_view *v = networks_get(n, network);
    const struct resource *r = store_resource(n->store, network);
    if (v == NULL || r == NULL)
        return xasprintf("network %s no longer exists; update the service", id_text(network).s);
    const char *containers =
        r->o->network->attachable
            ? ", or fewer standalone containers (`ps --filter network=...` on each node shows them)"
            : "";
    char *why =
        xasprintf("network %s is full: %u of %u addresses are in use; add a subnet (swarm network "
                  "extend %s), or run fewer tasks%s",
                  r->o->name, v->addresses.used, v->addresses.usable, r->o->name, containers);
    if (!v->is_told)
        log_warn("%s", why);
    v->is_told = true;
    return why;
}
