/* port_list.c - see port_list.h. */
#include "agent/swarmd/network/ports/port_list.h"

#include <stdlib.h>

#include "common/mem.h"

void port_list_add(struct port_list *l, const struct network_port *p)
{
    if ((l->n & (l->n - 1)) == 0)
        l->v = xreallocarray(l->v, l->n == 0 ? 1 : 2 * l->n, sizeof(*l->v));
    struct network_port *copy = &l->v[l->n++];
    *copy = *p;
    copy->clients = p->clients != NULL && p->clients->are_limited
                        ? xmemdup(p->clients, sizeof(*p->clients))
                        : NULL;
}

struct port_list port_list_copy(const struct network_port *v, size_t n)
{
    struct port_list l = {0};
    for (size_t i = 0; i < n; i++)
        port_list_add(&l, &v[i]);
    return l;
}

void port_list_done(struct port_list *l)
{
    for (size_t i = 0; i < l->n; i++)
        free((void *)l->v[i].clients);
    free(l->v);
    *l = (struct port_list){0};
}
