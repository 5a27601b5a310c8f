/* wire.h - an overlay network as it should be in this host's kernel: the overlay thread's own copy,
 * in address numbers, and what device.h and balancer.h are told of it. Pure. */
#ifndef AGENT_NETWORK_OVERLAY_WIRE_H
#define AGENT_NETWORK_OVERLAY_WIRE_H

#include "agent/swarmd/network/overlay/balancer/balancer.h"
#include "agent/swarmd/network/overlay/dataplane/fabric.h"
#include "agent/swarmd/network/overlay/table/numbers.h"
#include "common/list.h"
#include "common/map.h"

struct wire {
    struct id id;
    Network *network;
    struct cidr *subnets; /* of `network` */
    struct device_spec spec;
    struct device_home home; /* if it has one: see `spec` */
    struct device device;
    bool overlaps_ingress;  /* a bridge network, of which that was logged */
    unsigned gateway_index; /* of a bridge network: the interface that has got its addresses */
    bool is_large;
    struct map hosts;     /* struct place, by address number: tasks on other hosts, and these */
    struct map addresses; /* fabric_task.addresses, by address number: on any host */
    bool has_stranger;    /* among them is one that cannot be reached, which was told */
    struct numbers nodes; /* on the ingress network */
    bool is_published;    /* publish.h ... */
    bool is_inherited;    /* ... by the rules that an earlier swarmd has left */
    struct map services;  /* struct fabric_service, by VIP number */
    struct forwards forwards;
    struct numbers gone[2]; /* tasks' no more, their flows are reset; the younger half first */
    bool is_doubted;        /* a change of its rows has failed */
    bool only_adds;         /* fabric_change.only_adds */
    uint64_t next_sync_ns;  /* no comparison of all rows before */
    struct list seats;
};

/* Where an address is. */
struct place {
    struct ip host;
    struct id node, task;
};

/* A container of this host. */
struct guest {
    char *id;
    int netns_fd;
    struct balancer *balancer;
    struct enforcer *enforcer; /* NULL: it has no network policy ... */
    bool has_obsolete_policy;  /* ... but its table could not be removed */
    struct seat *seats;
    size_t n;
    bool was_connected; /* by an earlier swarmd ... */
    bool is_adopting;   /* ... and fabric_attach() is under way */
    bool needs_all_vips;
    struct overlay_port *ports;
    size_t n_ports;
    struct overlay_route routes[OVERLAY_ROUTES];
    bool has_lost_routes; /* the kernel may lack them */
};

/* Its place on one network. */
struct seat {
    struct list link; /* in the wire's */
    struct wire *wire;
    struct member member;
    struct guest *guest;
    struct numbers told; /* where the network is large: the services that it was told of */
    struct numbers kept; /* while the wire only adds: those that an earlier swarmd has set */
    uint64_t open;       /* on the ingress network: the sum of the ports that clients reach */
};

/* False: only the virtual IPs in `told` work in the container. */
bool seat_has_all_vips(const struct seat *s);
/* True if the address is that of a service or a forward on the seat's network; the container knows
 * it then. On the ingress network containers know none. */
bool seat_recall(struct seat *s, struct ip vip);

/* What has changed its meaning, as the kernel hears of it. */
struct wire_news {
    struct device_row *set, *del;
    size_t n_set, n_del;
    /* To be deleted before `set`, in which a MAC or address of theirs may be another row's. */
    struct device_row *replaced;
    size_t n_replaced;
    struct endpoint_addresses **retired; /* what those rows point to */
    size_t n_retired;
    struct ip *gone, *back; /* addresses that nobody has any more; that somebody has again */
    size_t n_gone, n_back;
    struct ip *passed; /* addresses that went from a task on another host straight to the next */
    size_t n_passed;
    struct numbers forwards; /* whose forward is new, gone or different */
};
void wire_news_done(struct wire_news *n);

struct wire *wire_new(struct id id);
void wire_free(struct wire *w); /* it has no seats any more */

/* Takes a change into the copy. */
void wire_take(struct wire *w, const struct fabric_change *c, struct wire_news *ret);
/* `all` names what there is: adds, as gone, what the copy has besides. */
void wire_complete(const struct wire *w, struct fabric_change *all);
/* Every endpoint on other hosts; the caller's to free. */
struct device_row *wire_rows(const struct wire *w, size_t *ret_n);
/* Where the ingress network has IPv6, and this host cannot do it, clients come by IPv4 alone. Other
 * networks refuse containers then. */
bool wire_has_ipv6(const struct wire *w);
/* The addresses of a service's tasks; the caller's to free. */
struct ip *wire_ips(const struct wire *w, const struct fabric_service *s, int family);
/* Those of all tasks on another node; the caller's to free. */
struct ip *wire_ips_at(const struct wire *w, struct id node, size_t *ret_n);
/* Those of the change's tasks that have this verdict; the caller's to free. */
struct ip *wire_ips_judged(const struct wire *w, const struct fabric_change *c,
                           enum row_health verdict, size_t *ret_n);
/* Whose task a container here is, on the ingress network; NULL: not known, or nothing of it is
 * published. */
const struct fabric_service *wire_service_of(const struct wire *w, uint32_t address);
/* A container's interface on it. */
struct member wire_member(const struct wire *w, uint32_t address, const char *ifname);
/* Gives it what its endpoint asked for. */
void wire_member_apply(const struct wire *w, const struct endpoint_settings *s, struct member *m);
/* An endpoint has this IPv6 address in place of that of its number. */
bool wire_is_assigned_ipv6(const struct wire *w, struct ip ip);

/* Services as the balancer of a container wants them. Zeroed: none. */
struct leads {
    struct balancer_service *set;
    struct ip *unset;
    size_t n_set, n_unset;
};
void leads_done(struct leads *l);
void leads_add(struct leads *l, const struct wire *w, const struct fabric_service *s);
/* The same for one container. Of a sticky service it gets only the task of its bucket. */
void leads_add_for(struct leads *l, const struct seat *seat, const struct fabric_service *s);
/* The forward from this address as it counts for the seat; if none does, its removal. */
void leads_add_forward(struct leads *l, const struct seat *s, uint32_t address);
/* All that a container is to be led to, on all its networks. */
void leads_of(struct leads *l, const struct guest *g);

#endif
