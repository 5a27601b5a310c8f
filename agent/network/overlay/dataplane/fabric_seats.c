/* fabric_seats.c - see fabric.h: what a container's seats need beyond being connected: room beside
 * each other, what was known of them before a restart, and one more or less while it runs. */
#include "agent/network/overlay/dataplane/fabric_internal.h"
#include "common/mem.h"
#include "proto/network/network_address.h"

static int check_apart(const struct wire *a, const struct wire *b, struct err *e)
{
    for (size_t i = 0; i < a->network->n_subnets; i++)
        for (size_t k = 0; k < b->network->n_subnets; k++)
            if (cidr_overlaps(a->subnets[i], b->subnets[k]))
                return err_set(
                    e, ERR_INVALID,
                    "a container cannot be on both %s and %s, which overlap: make one of "
                    "the networks with another --subnet",
                    cidr_text(a->subnets[i]).s, cidr_text(b->subnets[k]).s);
    return 0;
}

int guest_check_room(const struct guest *g, const struct wire *w, struct err *e)
{
    for (size_t i = 0; i < g->n; i++) {
        const struct wire *has = g->seats[i].wire;
        if (has != NULL && has->network->local != w->network->local && check_apart(has, w, e) < 0)
            return e->code;
    }
    return 0;
}

static bool is_somebodys(const struct wire *w, uint32_t number)
{
    LIST_FOR_EACH(s, (struct list *)&w->seats, struct seat, link)
        if (s->member.number == number)
            return true;
    return map_get(&w->hosts, &number, sizeof(number)) != NULL;
}

/* False: nobody will tell the container when it is somebody's again. */
static bool keep_gone(const struct guest *g, struct ip ip)
{
    for (size_t i = 0; i < g->n; i++) {
        struct wire *w = g->seats[i].wire;
        uint32_t number = network_address_number(w->network, ip);
        if (number == 0)
            continue;
        if (numbers_has(&w->gone[0], number) || numbers_has(&w->gone[1], number))
            return true;
        return !is_somebodys(w, number) && w->gone[1].n < FABRIC_GONE_MAX / 2 &&
               numbers_add(&w->gone[1], number);
    }
    return false;
}

int guest_recall_gone(const struct guest *g, struct err *e)
{
    CLEANUP(freep) struct ip *ips = NULL;
    size_t all = balancer_inherited(g->balancer, &ips), n = 0;
    for (size_t i = 0; i < all; i++)
        if (!keep_gone(g, ips[i]))
            ips[n++] = ips[i];
    return n > 0 ? balancer_welcome(g->balancer, ips, n, e) : 0;
}

/* Its seats but for the one at `without`, in a new array with room for one more. Wires' lists point
 * into it. */
static void move_seats(struct guest *g, size_t without)
{
    struct seat *seats = xcalloc(g->n + 1, sizeof(*seats));
    size_t n = 0;
    for (size_t i = 0; i < g->n; i++) {
        if (g->seats[i].wire != NULL)
            list_remove(&g->seats[i].link);
        if (i == without)
            continue;
        seats[n] = g->seats[i];
        list_add_tail(&seats[n].wire->seats, &seats[n].link);
        n++;
    }
    free(g->seats);
    g->seats = seats;
    g->n = n;
}

static int unset_services(const struct guest *g, const struct wire *w, struct err *e)
{
    CLEANUP(freep) struct ip *vips = NULL;
    size_t all = balancer_services(g->balancer, &vips), n = 0;
    for (size_t i = 0; i < all; i++)
        if (network_address_number(w->network, vips[i]) != 0)
            vips[n++] = vips[i];
    return n > 0 ? balancer_unset(g->balancer, vips, n, e) : 0;
}

/* The container will not hear when addresses that were nobody's are somebody's again. */
static int welcome_all(const struct guest *g, const struct wire *w, struct err *e)
{
    CLEANUP(freep) struct ip *ips = xcalloc(2 * (w->gone[0].n + w->gone[1].n) + 1, sizeof(*ips));
    size_t n = 0;
    for (size_t half = 0; half < ARRAY_SIZE(w->gone); half++)
        for (size_t i = 0; i < w->gone[half].n; i++) {
            ips[n++] = network_address(w->network, w->gone[half].v[i], AF_INET).ip;
            ips[n] = network_address(w->network, w->gone[half].v[i], AF_INET6).ip;
            n += !ip_is_none(ips[n]);
        }
    return n > 0 ? balancer_welcome(g->balancer, ips, n, e) : 0;
}

/* The seat goes whatever fails. Its interface does so now: the next may want its name. */
static int leave_seat(struct fabric *f, struct guest *g, size_t i, struct err *e)
{
    struct seat *s = &g->seats[i];
    const struct wire *w = s->wire;
    int rv = w != NULL ? member_disconnect(f->rtnl, f->nft, &w->device, &s->member, e) : 0;
    numbers_done(&s->told);
    numbers_done(&s->kept);
    move_seats(g, i);
    if (rv == 0)
        rv = device_settle(f->rtnl, e);
    if (rv < 0 || w == NULL)
        return rv;
    rv = unset_services(g, w, e);
    return rv < 0 ? rv : welcome_all(g, w, e);
}

int fabric_join(struct fabric *f, const char *container_id, const struct overlay_place *place,
                struct overlay_interface *ret, struct err *e)
{
    struct guest *g = map_gets(&f->guests, container_id);
    struct err ignored;
    if (g == NULL)
        return err_set(e, ERR_CANCELED, "taken off its networks");
    move_seats(g, g->n);
    size_t i = g->n++;
    int rv = guest_take_seat(f, g, i, place, ret, e);
    if (rv == 0)
        rv = guest_lead_all(g, e);
    if (rv < 0)
        (void)leave_seat(f, g, i, &ignored); /* why it could not join is what to tell */
    return rv;
}

int fabric_part(struct fabric *f, const char *container_id, struct id network_id, struct err *e)
{
    struct guest *g = map_gets(&f->guests, container_id);
    for (size_t i = 0; g != NULL && i < g->n; i++)
        if (id_equal(g->seats[i].wire->id, network_id))
            return leave_seat(f, g, i, e);
    return 0;
}
