/* local_place.c - who is on a network of this host. The containers' places are all that says so:
 * the table is made of them, whole, whenever one comes or goes. */
#include <stdio.h>

#include "agent/network/overlay/overlay.h"
#include "agent/standalone/local_networks.h"
#include "agent/standalone/local_subnet.h"
#include "agent/standalone/standalone.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/dns_name.h"
#include "proto/network/endpoints.h"

#define ALIASES_MAX 64 /* of a container on one network, as on those of the swarm */

static const Place *place_of(const struct unit *u, const LocalNetwork *n)
{
    for (size_t i = 0; u->standalone != NULL && i < u->standalone->o->n_places; i++)
        if (strcmp(u->standalone->o->places[i]->network_id, n->id) == 0)
            return u->standalone->o->places[i];
    return NULL;
}

const char *local_network_user(const struct runner *r, const LocalNetwork *n)
{
    LIST_FOR_EACH(u, (struct list *)&r->units, struct unit, link)
        if (place_of(u, n) != NULL)
            return u->standalone->o->name;
    return NULL;
}

/* ---------------------------------------------------------------- the table */

/* A container is a service with one task, as on networks of the swarm. */
struct rows_of {
    ServiceRow service;
    TaskRow task;
    struct id service_id, task_id;
    char short_id[PLACE_SHORT_ID_CHARS + 1];
    char *aliases[ALIASES_MAX + 1];
    char *hostnames[2], qualified[DNS_NAME_CHARS_MAX + 1];
};

static void add_names(struct rows_of *x, const Standalone *o, const Place *p)
{
    memcpy(x->short_id, o->id, PLACE_SHORT_ID_CHARS);
    x->service.name = strlen(o->name) <= DNS_NAME_CHARS_MAX ? o->name : x->short_id;
    x->service.aliases = x->aliases;
    x->aliases[x->service.n_aliases++] = x->short_id;
    for (size_t i = 0; i < o->spec->n_networks; i++) {
        const NetworkAttachment *on = o->spec->networks[i];
        for (size_t k = 0; strcmp(on->target, p->target) == 0 && k < on->n_aliases; k++)
            if (x->service.n_aliases <= ALIASES_MAX && dns_name_is_valid(on->aliases[k]))
                x->aliases[x->service.n_aliases++] = on->aliases[k];
    }
}

static void add_hostnames(struct rows_of *x, const ContainerSpec *c)
{
    const char *hostname = c->hostname[0] != '\0' ? c->hostname : x->short_id;
    int n = snprintf(x->qualified, sizeof(x->qualified), "%s.%s", hostname, c->domainname);
    x->task.hostnames = x->hostnames;
    if (c->hostname[0] != '\0')
        x->hostnames[x->task.n_hostnames++] = c->hostname;
    if (c->domainname[0] != '\0' && n > 0 && (size_t)n < sizeof(x->qualified))
        x->hostnames[x->task.n_hostnames++] = x->qualified;
}

static void make_rows(struct rows_of *x, const Standalone *o, const Place *p)
{
    memcpy(x->service_id.b, o->id, ID_BYTES); /* 64 bits of chance each */
    memcpy(x->task_id.b, o->id + ID_BYTES, ID_BYTES);
    service_row__init(&x->service);
    x->service.id = (ProtobufCBinaryData){ID_BYTES, x->service_id.b};
    x->service.is_container = true;
    add_names(x, o, p);
    task_row__init(&x->task);
    x->task.id = (ProtobufCBinaryData){ID_BYTES, x->task_id.b};
    x->task.service_id = x->task.node_id = x->service.id; /* a node without a host is this one */
    x->task.address = p->address;
    x->task.serving = true;
    add_hostnames(x, o->spec->container);
}

static void send_table(struct runner *r, const LocalNetwork *n, Endpoints m)
{
    struct id id = {0};
    struct err e;
    (void)id_parse(n->id, &id); /* it was looked at when it was made, or read */
    m.network_id = (ProtobufCBinaryData){ID_BYTES, id.b};
    if (!r->closing && overlay_take(r->overlay, &m, &e) < 0)
        log_error("%s -> its containers do not find each other", e.msg);
}

void local_place_publish(struct runner *r, const LocalNetwork *n)
{
    size_t count = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        count += place_of(u, n) != NULL;
    CLEANUP(freep) struct rows_of *rows = xcalloc(count + 1, sizeof(*rows));
    CLEANUP(freep) ServiceRow **services = xcalloc(count + 1, sizeof(*services));
    CLEANUP(freep) TaskRow **tasks = xcalloc(count + 1, sizeof(*tasks));
    Endpoints m = ENDPOINTS__INIT;
    m.full = true;
    m.version = 1;
    m.name = n->name;
    m.network = n->network;
    m.checksum = endpoints_hash(&n->network->base);
    m.services = services;
    m.tasks = tasks;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        const Place *p = place_of(u, n);
        struct rows_of *x = &rows[m.n_tasks];
        if (p == NULL)
            continue;
        make_rows(x, u->standalone->o, p);
        services[m.n_services++] = &x->service;
        tasks[m.n_tasks++] = &x->task;
        m.checksum += endpoints_hash(&x->service.base) + endpoints_hash(&x->task.base);
    }
    send_table(r, n, m);
}

void local_place_withdraw(struct runner *r, const LocalNetwork *n)
{
    Endpoints m = ENDPOINTS__INIT;
    m.gone = true;
    send_table(r, n, m);
}

void local_place_renamed(struct standalone *s)
{
    for (size_t i = 0; i < s->o->n_places; i++) {
        const LocalNetwork *n = local_network_find(s->unit->runner, s->o->places[i]->network_id);
        if (n != NULL)
            local_place_publish(s->unit->runner, n);
    }
}

/* ---------------------------------------------------------------- coming and going */

/* Clients repeat the container's name among its aliases, whatever it is. */
static int check_aliases(const NetworkAttachment *to, const char *name, struct err *e)
{
    if (to->n_aliases > ALIASES_MAX)
        return err_set(e, ERR_LIMIT, "a container has at most %d aliases there", ALIASES_MAX);
    for (size_t i = 0; i < to->n_aliases; i++)
        if (!dns_name_is_valid(to->aliases[i]) && strcmp(to->aliases[i], name) != 0)
            return err_set(e, ERR_INVALID,
                           "alias \"%.100s\" is no name that can be looked up: it has no spaces, "
                           "and 1 to 63 characters between dots",
                           to->aliases[i]);
    return 0;
}

int local_place_take(struct standalone *s, Place *p, const LocalNetwork *n,
                     const NetworkAttachment *to, struct err *e)
{
    struct runner *r = s->unit->runner;
    CLEANUP(numbers_done) struct numbers taken = {0};
    struct id id = {0};
    uint32_t address = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        const Place *other = place_of(u, n);
        if (other != NULL)
            numbers_push(&taken, other->address);
    }
    numbers_sort(&taken);
    (void)id_parse(n->id, &id);
    if (check_aliases(to, s->o->name, e) < 0 ||
        local_subnet_pick(n->network, &taken, to->ipv4_address, &address, e) < 0)
        return err_wrap(e, "network %s", n->name);
    if (place_set(s, p, id, address, e) < 0)
        return e->code;
    local_place_publish(r, n);
    return 0;
}

void local_place_release(struct standalone *s, Place *p)
{
    const LocalNetwork *n = local_network_find(s->unit->runner, p->network_id);
    place_free(s, p);
    if (n != NULL)
        local_place_publish(s->unit->runner, n);
}

/* What the file of one that does not run says may be another's address since. */
static void drop_stale(struct standalone *s)
{
    for (size_t i = s->o->n_places; i-- > 0;) {
        Place *p = s->o->places[i];
        bool is_known = local_network_find(s->unit->runner, p->network_id) != NULL;
        if (p->number != 0 || (is_known && s->stage != STAGE_IDLE))
            continue;
        place_free(s, p);
        s->is_dirty |= s->stage == STAGE_IDLE;
    }
}

void local_place_take_in(struct runner *r)
{
    const LocalNetwork *n;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (u->standalone != NULL)
            drop_stale(u->standalone);
    for (size_t i = 0; (n = local_network_at(r, i)) != NULL; i++)
        local_place_publish(r, n);
}
