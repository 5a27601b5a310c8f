/* connect.c - see connect.h. */
#include "agent/container/connect.h"

#include <assert.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/container/host_dns.h"
#include "agent/container/spec/local_id.h"
#include "agent/container/spec/resolv_conf.h"
#include "agent/network/overlay/overlay.h"
#include "agent/network/overlay/table/names.h"
#include "agent/resolver/resolver.h"
#include "agent/standalone/standalone.h"
#include "common/linux/docker_paths.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/network/network_address.h"
#include "proto/spec/stack_label.h"

static void advance(struct unit *u);

static void fail(struct unit *u, int rv, const struct err *e)
{
    u->connecting = CONNECT_NOT;
    u->step_done(u, rv, e);
}

/* ---------------------------------------------------------------- networks of the swarm */

/* Where it is to be; how many networks that are. */
static int places_of(const struct unit *u, struct overlay_place ret[TASK_NETWORKS_MAX],
                     struct err *e)
{
    const struct record *r = &u->record;
    struct id ids[TASK_NETWORKS_MAX];
    size_t n = task_networks(r->spec->spec, ids);
    if (n != r->n_addresses)
        return err_set(e, ERR_INVALID,
                       "the task has %zu networks of the swarm and %zu addresses: its managers are "
                       "of an earlier version than this node",
                       n, r->n_addresses);
    for (size_t i = 0; i < n; i++)
        ret[i] = (struct overlay_place){ids[i], r->addresses[i], u->slots[i]};
    return (int)n;
}

static bool has_way_out(const struct unit *u)
{
    const TaskSpec *t = u->record.spec->spec;
    if (launch_net_of(t) != NET_PRIVATE)
        return false;
    for (size_t i = 0; i < t->n_networks; i++)
        if (strcmp(t->networks[i]->target, "bridge") == 0)
            return true;
    return !u->on_overlay || u->record.has_resolver ||
           (u->standalone != NULL && u->standalone->o->keeps_way_out) ||
           (u->n_networks > 0 && !overlay_is_internal(u->runner->overlay, u->id));
}

/* A proxy that reads the API connects to virtual IPs that it has never looked up. */
static bool mounts_api_socket(const struct unit *u)
{
    const ContainerSpec *c = u->record.spec->spec->container;
    for (size_t i = 0; i < c->n_mounts; i++)
        if (c->mounts[i]->type == MOUNT__TYPE__BIND &&
            docker_paths_is_api_socket(&u->runner->docker_paths, c->mounts[i]->source))
            return true;
    return false;
}

static const char *host_resolv(const struct unit *u)
{
    return u->host_resolv != NULL ? u->host_resolv : u->runner->dns.text;
}

static size_t servers_of(const struct unit *u, struct ip ret[RESOLVER_SERVERS_MAX])
{
    return has_way_out(u) ? resolv_conf_servers(u->record.spec, host_resolv(u), ret) : 0;
}

/* Of its networks from the `first` on; with `id`, of that one alone. Those that it starts or ends
 * with are part of that event. */
static void tell(struct unit *u, const char *action, size_t first, const char *id)
{
    struct runner_event event = {.type = "network", .action = action, .container_id = u->id};
    for (size_t i = first; u->phase == UNIT_RUNNING && i < u->n_networks; i++) {
        const struct shown_id shown = local_id_of(&u->networks[i]);
        event.id = shown.s;
        event.name = u->networks[i].name;
        event.driver = u->networks[i].is_local ? "bridge" : "overlay";
        if (id == NULL || strcmp(id, u->networks[i].id.s) == 0)
            runner_tell(u->runner, &event);
    }
}

static void on_kept(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (rv < 0 && rv != ERR_CANCELED && !unit_is_dead(u))
        log_warn("container %.12s: %s -> it finds no names while swarmd restarts", u->id, e->msg);
    unit_unref(u);
}

/* Its name server. The sockets are kept by the container's shim, too: what is asked while swarmd
 * restarts waits in them. */
static int give_names(struct unit *u, int udp_fd, int tcp_fd, struct err *e)
{
    struct runner *r = u->runner;
    struct ip servers[RESOLVER_SERVERS_MAX];
    const ContainerSpec *spec = u->record.spec->spec->container;
    size_t n = servers_of(u, servers);
    runtime_keep(r->runtime, u->id, (const int[]){udp_fd, tcp_fd}, 2, on_kept, unit_ref(u));
    const struct resolver_client c = {.container_id = u->id,
                                      .udp_fd = udp_fd,
                                      .tcp_fd = tcp_fd,
                                      .servers = servers,
                                      .n_servers = n,
                                      .has_own_servers = spec->n_dns_nameservers > 0};
    host_dns_watch(r);
    return resolver_add(r->resolver, &c, e);
}

static void close_both(int udp_fd, int tcp_fd)
{
    closep(&udp_fd);
    closep(&tcp_fd);
}

static void on_overlay(void *arg, int rv, const struct overlay_interface *interfaces, size_t n,
                       int dns_udp_fd, int dns_tcp_fd, const struct err *e)
{
    struct unit *u = arg;
    struct err why = {0};
    if (unit_is_dead(u)) {
        close_both(dns_udp_fd, dns_tcp_fd);
        unit_unref(u);
        return;
    }
    if (rv == 0) {
        unit_set_networks(u, interfaces, n);
        tell(u, "connect", 0, NULL);
        rv = give_names(u, dns_udp_fd, dns_tcp_fd, &why);
    } else {
        why = *e;
        u->on_overlay = u->on_overlay && u->connecting != CONNECT_FIRST; /* it has undone all */
    }
    if (rv < 0)
        fail(u, rv, &why);
    else
        advance(u);
    unit_unref(u);
}

/* True if there is nothing to do. */
static bool join_overlay(struct unit *u)
{
    struct overlay_place places[TASK_NETWORKS_MAX];
    struct err e = {0};
    int n = places_of(u, places, &e);
    if (n == 0 && !resolv_conf_needs_resolver(u->record.spec, host_resolv(u)))
        return true;
    if (n == 0 && u->standalone != NULL) { /* a task's record says so already */
        u->standalone->o->keeps_resolver = true;
        standalone_save(u->standalone);
    }
    CLEANUP(closep) int fd = n < 0 ? n : runtime_open_netns(u->runner->runtime, u->id, &e);
    if (fd < 0) {
        fail(u, fd, &e);
        return false;
    }
    const struct overlay_container c = {.id = u->id,
                                        .netns_fd = fd,
                                        .places = places,
                                        .n = (size_t)n,
                                        .dns_udp_fd = -1,
                                        .dns_tcp_fd = -1,
                                        .needs_all_vips = mounts_api_socket(u)};
    u->on_overlay = true;
    overlay_attach(u->runner->overlay, &c, on_overlay, unit_ref(u));
    return false;
}

/* ---------------------------------------------------------------- the bridge */

static void on_bridge(void *arg, int rv, const struct network_attachment *a, const struct err *e)
{
    struct unit *u = arg;
    if (!unit_is_dead(u)) {
        if (rv == 0)
            unit_set_attachment(u, a);
        if (rv == 0 && u->on_overlay)
            overlay_look_again(u->runner->overlay, u->id);
        if (rv < 0)
            fail(u, rv, e);
        else
            advance(u);
    }
    unit_unref(u);
}

static bool join_bridge(struct unit *u)
{
    struct network_port *ports = NULL;
    struct err e = {0};
    size_t n = 0;
    int rv = launch_ports(u->record.spec, &ports, &n, &e);
    bool is_internal = !has_way_out(u);
    if (rv == 0 && n > 0 && is_internal)
        rv = err_set(
            &e, ERR_INVALID,
            u->standalone != NULL
                ? "a container that is on internal networks alone publishes no port: put it on "
                  "another one too"
                : "a port published with mode=host would be a way out of an internal network: "
                  "publish it without");
    if (rv == 0 && is_internal) {
        free(ports);
        return true;
    }
    CLEANUP(closep) int fd = rv < 0 ? rv : runtime_open_netns(u->runner->runtime, u->id, &e);
    if (fd < 0)
        fail(u, fd, &e);
    else
        network_attach(u->runner->network, u->id, fd, ports, n, on_bridge, unit_ref(u));
    free(ports);
    return false;
}

/* ---------------------------------------------------------------- the story */

static void on_named(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (!unit_is_dead(u)) {
        if (rv < 0)
            fail(u, rv, e);
        else
            advance(u);
    }
    unit_unref(u);
}

static void write_resolv_conf(struct unit *u)
{
    CLEANUP(freep) char *text = resolv_conf_text(u->record.spec, host_resolv(u));
    runtime_set_resolv_conf(u->runner->runtime, u->id, text, on_named, unit_ref(u));
}

/* For its hostname in /etc/hosts: where its peers find it (agent/network/overlay/lookup.c). */
static const char *own_address(const struct unit *u)
{
    const AssignedSpec *s = u->record.spec;
    const char *stack = stack_of_labels(s->service_labels, s->n_service_labels);
    for (size_t i = 0; i < u->n_networks; i++)
        if (names_is_stack_network(u->networks[i].name, stack))
            return u->networks[i].ip.s;
    return u->n_networks > 0 ? u->networks[0].ip.s : u->ip_text;
}

static void advance(struct unit *u)
{
    switch (u->stopping ? CONNECT_NAME : u->connecting) {
    case CONNECT_NOT:
        u->connecting = CONNECT_OVERLAY;
        if (!join_overlay(u))
            return;
        /* fall through */
    case CONNECT_OVERLAY:
        u->connecting = CONNECT_BRIDGE;
        if (!join_bridge(u))
            return;
        /* fall through */
    case CONNECT_BRIDGE:
        u->connecting = CONNECT_NAME;
        runtime_name_address(u->runner->runtime, u->id, own_address(u), on_named, unit_ref(u));
        return;
    case CONNECT_FIRST: /* of a container that runs */
        u->connecting = CONNECT_NAME;
        write_resolv_conf(u);
        return;
    case CONNECT_NAME:
        u->connecting = CONNECT_NOT;
        u->step_done(u, 0, NULL);
        return;
    }
}

void connect_begin(struct unit *u, unit_cb *done)
{
    assert(u->connecting == CONNECT_NOT);
    u->step_done = done;
    advance(u);
}

static void on_canceled(void *arg, int rv, const struct err *e)
{
    (void)arg, (void)rv, (void)e; /* on_overlay() has heard */
}

void connect_cancel(struct unit *u)
{
    if (u->connecting == CONNECT_OVERLAY)
        overlay_detach(u->runner->overlay, u->id, on_canceled, NULL);
}

/* ---------------------------------------------------------------- after a restart */

struct again {
    struct unit *unit;
    void (*done)(struct runner *r);
};

static void finish_again(struct again *a)
{
    a->unit->is_taking_in = false;
    if (!unit_is_dead(a->unit))
        a->done(a->unit->runner);
    if (!unit_is_dead(a->unit) && a->unit->standalone != NULL)
        standalone_advance(a->unit->standalone); /* who wants to connect it has waited */
    unit_unref(a->unit);
    free(a);
}

static void on_overlay_again(void *arg, int rv, const struct overlay_interface *interfaces,
                             size_t n, int dns_udp_fd, int dns_tcp_fd, const struct err *e)
{
    struct again *a = arg;
    struct unit *u = a->unit;
    struct err why = {0};
    if (unit_is_dead(u) || u->phase >= UNIT_ENDED || rv < 0) { /* taken off it, or we end */
        close_both(dns_udp_fd, dns_tcp_fd);
    } else {
        unit_set_networks(u, interfaces, n);
        if (give_names(u, dns_udp_fd, dns_tcp_fd, &why) < 0)
            log_error("container %.12s: %s -> it finds no names", u->id, why.msg);
    }
    (void)e;
    finish_again(a);
}

static void attach_again(struct again *a, int dns_udp_fd, int dns_tcp_fd)
{
    struct unit *u = a->unit;
    struct overlay_place places[TASK_NETWORKS_MAX];
    struct err e = {0};
    int n = places_of(u, places, &e);
    CLEANUP(closep) int fd = n < 0 ? n : runtime_open_netns(u->runner->runtime, u->id, &e);
    if (fd < 0) {
        log_error("container %.12s: not taken in on its networks: %s", u->id, e.msg);
        close_both(dns_udp_fd, dns_tcp_fd);
        finish_again(a);
        return;
    }
    const struct overlay_container c = {.id = u->id,
                                        .netns_fd = fd,
                                        .places = places,
                                        .n = (size_t)n,
                                        .was_connected = true,
                                        .dns_udp_fd = dns_udp_fd,
                                        .dns_tcp_fd = dns_tcp_fd,
                                        .needs_all_vips = mounts_api_socket(u)};
    u->on_overlay = true;
    overlay_attach(u->runner->overlay, &c, on_overlay_again, a);
}

static void on_kept_sockets(void *arg, int rv, const int *fds, size_t n, const struct err *e)
{
    struct again *a = arg;
    struct unit *u = a->unit;
    bool both = rv == 0 && n == 2;
    if (rv < 0 && rv != ERR_CANCELED)
        log_warn("container %.12s: %s -> its name server gets new sockets", u->id, e->msg);
    if (!unit_is_dead(u) && u->phase < UNIT_ENDED) {
        u->was_nameless = rv == 0 && !both;
        attach_again(a, both ? fds[0] : -1, both ? fds[1] : -1);
        return;
    }
    if (both)
        close_both(fds[0], fds[1]);
    finish_again(a);
}

void connect_again(struct unit *u, void (*done)(struct runner *r))
{
    struct again *a = xcalloc(1, sizeof(*a));
    a->unit = unit_ref(u);
    a->done = done;
    u->is_taking_in = true;
    runtime_kept(u->runner->runtime, u->id, on_kept_sockets, a);
}

/* ---------------------------------------------------------------- off */

struct parting {
    struct unit *unit;
    void (*done)(struct unit *u);
    unsigned left; /* networks that have not answered */
};

static void on_off(void *arg, int rv, const struct err *e)
{
    struct parting *p = arg;
    struct unit *u = p->unit;
    if (rv < 0 && rv != ERR_CANCELED)
        log_warn("container %.12s: not taken off the network: %s", u->id, e->msg);
    if (--p->left > 0)
        return;
    if (p->done != NULL)
        p->done(u);
    unit_unref(u);
    free(p);
}

static struct parting *parting_new(struct unit *u, void (*done)(struct unit *u))
{
    struct parting *p = xcalloc(1, sizeof(*p));
    *p = (struct parting){.unit = unit_ref(u), .done = done};
    return p;
}

static void leave_overlay(struct parting *p)
{
    struct unit *u = p->unit;
    u->on_overlay = false;
    p->left++;
    resolver_remove(u->runner->resolver, u->id);
    overlay_detach(u->runner->overlay, u->id, on_off, p);
}

void disconnect(struct unit *u, void (*done)(struct unit *u))
{
    struct parting *p = parting_new(u, done);
    p->left = 1;
    if (u->on_overlay)
        leave_overlay(p);
    network_detach(u->runner->network, u->id, on_off, p);
}

void disconnect_overlay(struct unit *u)
{
    tell(u, "disconnect", 0, NULL);
    unit_set_networks(u, NULL, 0);
    if (u->on_overlay)
        leave_overlay(parting_new(u, NULL));
}

/* ---------------------------------------------------------------- while it runs */

static void on_joined(void *arg, int rv, const struct overlay_interface *interfaces, size_t n,
                      int dns_udp_fd, int dns_tcp_fd, const struct err *e)
{
    struct unit *u = arg;
    (void)n, (void)dns_udp_fd, (void)dns_tcp_fd; /* one, and none */
    if (rv == 0 && !unit_is_dead(u)) {
        unit_add_network(u, interfaces);
        tell(u, "connect", u->n_networks - 1, NULL);
    }
    on_named(u, rv, e);
}

void connect_network(struct unit *u, struct id network, unit_cb *done)
{
    struct overlay_place places[TASK_NETWORKS_MAX];
    int n = places_of(u, places, NULL), i = 0;
    while (i < n && !id_equal(places[i].network, network))
        i++;
    assert(i < n && u->connecting == CONNECT_NOT);
    u->step_done = done;
    u->connecting = u->on_overlay ? CONNECT_NAME : CONNECT_FIRST;
    if (u->on_overlay)
        overlay_join(u->runner->overlay, u->id, &places[i], on_joined, unit_ref(u));
    else
        (void)join_overlay(u); /* it has a place */
}

void disconnect_network(struct unit *u, struct id network, void (*done)(struct unit *u))
{
    struct parting *p = parting_new(u, done);
    p->left = 1;
    tell(u, "disconnect", 0, id_text(network).s);
    unit_forget_network(u, id_text(network).s);
    overlay_part(u->runner->overlay, u->id, network, on_off, p);
}

void connect_update_servers(struct unit *u)
{
    struct runner *r = u->runner;
    struct ip servers[RESOLVER_SERVERS_MAX];
    if (u->connecting == CONNECT_NOT && !u->is_taking_in && has_way_out(u))
        resolver_set_servers(r->resolver, u->id, servers,
                             resolv_conf_servers(u->record.spec, r->dns.text, servers));
}

void connect_resolver(struct unit *u, unit_cb *done)
{
    u->step_done = done;
    u->connecting = CONNECT_NAME; /* the last step */
    write_resolv_conf(u);
}

bool connect_way_out(struct unit *u, unit_cb *done)
{
    struct ip servers[RESOLVER_SERVERS_MAX];
    bool has_bridge = u->ip_text[0] != '\0';
    if (u->on_overlay)
        resolver_set_servers(u->runner->resolver, u->id, servers, servers_of(u, servers));
    if (has_bridge == has_way_out(u))
        return true;
    u->step_done = done;
    u->connecting = CONNECT_NAME; /* the last step */
    if (!has_bridge)
        return join_bridge(u);
    unit_forget_bridge(u);
    network_detach(u->runner->network, u->id, on_named, unit_ref(u));
    return false;
}
