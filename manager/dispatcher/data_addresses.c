/* data_addresses.c - which nodes use a data path address, found without a walk over all of them.
 * Only nodes that are READY or SUSPECT have one. Several may have the same, as behind a NAT. */
#include "common/mem.h"
#include "manager/dispatcher/peers.h"

static struct ip address_of(const struct node *n)
{
    struct ip ip = {0};
    bool is_there =
        n != NULL && (n->o->state == NODE__STATE__READY || n->o->state == NODE__STATE__SUSPECT);
    if (!is_there || !ip_parse(n->o->data_addr[0] != '\0' ? n->o->data_addr : n->o->addr, &ip))
        return (struct ip){0};
    return ip;
}

struct list *data_address_users(const struct dispatcher *d, struct ip ip)
{
    return map_get(&d->data_addresses, &ip, sizeof(ip));
}

void data_address_update(struct peer *p, const struct node *n)
{
    struct dispatcher *d = p->dispatcher;
    struct ip ip = address_of(n);
    if (ip_equal(ip, p->data_address))
        return;
    list_remove(&p->same_address);
    struct list *users = data_address_users(d, p->data_address);
    if (users != NULL && list_empty(users))
        free(map_del(&d->data_addresses, &p->data_address, sizeof(ip)));
    p->data_address = ip;
    if (ip_is_none(ip))
        return;
    users = data_address_users(d, ip);
    if (users == NULL) {
        users = xmalloc(sizeof(*users));
        list_init(users);
        map_set(&d->data_addresses, &ip, sizeof(ip), users);
    }
    list_add_tail(users, &p->same_address);
}
