/* ports.c - see ports.h. */
#include "manager/allocator/ports.h"

#include <assert.h>

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/check.h"
#include "manager/store/store.h"
#include "proto/message.h"

void port_set_init(struct port_set *set, const struct store *store)
{
    *set = (struct port_set){0};
    for (const struct service *svc = store_next_service(store, NULL); svc != NULL;
         svc = store_next_service(store, svc))
        check_add_ingress_ports(set, svc);
}

/* Who may call it, and where it listens. */
static bool has_same_limits(const PortConfig *a, const PortConfig *b)
{
    bool same = strcmp(a->listen, b->listen) == 0 && a->n_allow_from == b->n_allow_from;
    for (size_t i = 0; same && i < a->n_allow_from; i++)
        same = strcmp(a->allow_from[i], b->allow_from[i]) == 0;
    return same;
}

/* Is `has` what came of `wanted`? */
static bool answers(const PortConfig *wanted, const PortConfig *has)
{
    bool port_fits =
        wanted->published_port != 0 ? has->published_port == wanted->published_port
        : wanted->mode == PORT_CONFIG__MODE__HOST
            ? has->published_port == 0
            : has->published_port >= PORT_CHOSEN_MIN && has->published_port <= PORT_CHOSEN_MAX;
    return port_fits && has->mode == wanted->mode && has->protocol == wanted->protocol &&
           has->target_port == wanted->target_port && strcmp(has->name, wanted->name) == 0 &&
           has_same_limits(has, wanted);
}

bool ports_are_allocated(const Service *svc)
{
    if (svc->n_ports != svc->spec->n_ports)
        return false;
    for (size_t i = 0; i < svc->n_ports; i++)
        if (!answers(svc->spec->ports[i], svc->ports[i]))
            return false;
    return true;
}

static uint32_t lowest_free(const struct port_set *taken, PortConfig__Protocol protocol)
{
    for (uint32_t port = PORT_CHOSEN_MIN; port <= PORT_CHOSEN_MAX; port++)
        if (!port_set_has(taken, protocol, port))
            return port;
    return 0;
}

/* Takes out of `had` what answers `wanted`, so that no two wishes get the same. */
static uint32_t port_had(PortConfig **had, size_t n, const PortConfig *wanted)
{
    for (size_t i = 0; i < n; i++)
        if (had[i] != NULL && answers(wanted, had[i])) {
            uint32_t port = had[i]->published_port;
            object_free(STEAL(had[i]));
            return port;
        }
    return 0;
}

int ports_allocate(Service *svc, struct port_set *taken, struct err *e)
{
    size_t n = svc->spec->n_ports, n_had = svc->n_ports;
    PortConfig **had = svc->ports;
    svc->n_ports = 0;
    svc->ports = n == 0 ? NULL : xcalloc(n, sizeof(*svc->ports));
    int rv = 0;
    for (size_t i = 0; i < n && rv == 0; i++) {
        PortConfig *p = message_copy(&svc->spec->ports[i]->base);
        svc->ports[svc->n_ports++] = p;
        if (p->mode != PORT_CONFIG__MODE__INGRESS || p->published_port != 0)
            continue;
        p->published_port = port_had(had, n_had, p);
        if (p->published_port == 0)
            p->published_port = lowest_free(taken, p->protocol);
        if (p->published_port == 0)
            rv = err_set(
                e, ERR_LIMIT,
                "no free port in %u-%u; specify the published port, or remove unused services",
                PORT_CHOSEN_MIN, PORT_CHOSEN_MAX);
        port_set_add(taken, p->protocol, p->published_port);
    }
    for (size_t i = 0; i < n_had; i++)
        object_free(had[i]);
    free(had);
    return rv;
}
