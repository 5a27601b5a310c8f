/* unit.c - see unit.h. */
#include "agent/container/container.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "agent/network/overlay/overlay.h"
#include "agent/standalone/local_networks.h"
#include "agent/standalone/standalone.h"
#include "agent/volume/volume.h"
#include "common/json.h"
#include "common/mem.h"

struct unit *unit_new(struct runner *r)
{
    struct unit *u = xcalloc(1, sizeof(*u));
    u->refs = 1;
    u->runner = r;
    list_add_tail(&r->units, &u->link);
    list_init(&u->waiters);
    list_init(&u->visits);
    timer_init(&u->grace, r->loop, run_on_grace);
    health_init(&u->health, r->loop, &run_health_ops, u);
    return u;
}

void unit_make_id(struct runner *r, char ret[EXECUTOR_CONTAINER_ID_CHARS + 1])
{
    uint8_t b[EXECUTOR_CONTAINER_ID_CHARS / 2];
    loop_random(r->loop, b, sizeof(b));
    for (size_t i = 0; i < sizeof(b); i++)
        snprintf(ret + 2 * i, 3, "%02x", b[i]);
}

void unit_begin(struct runner *r, const struct executor_task *t, struct executor_req *req)
{
    struct unit *u = unit_new(r);
    unit_make_id(r, u->id);
    u->record.task_id = t->id;
    u->record.service_id = t->service_id;
    u->record.slot = t->slot;
    u->record.name = resolve_name(t, r->node.id);
    u->record.addresses = xmemdup(t->addresses, t->n_addresses * sizeof(*t->addresses));
    u->record.n_addresses = t->n_addresses;
    u->task = t;
    u->step = req;
    prepare_begin(u);
}

struct unit *unit_ref(struct unit *u)
{
    u->refs++;
    return u;
}

static void free_ports(struct unit *u)
{
    for (size_t i = 0; i < u->n_ports; i++)
        port_config__free_unpacked(u->ports[i], NULL);
    free(u->ports);
    u->ports = NULL;
    u->n_ports = 0;
}

static void free_networks(struct unit *u)
{
    for (size_t i = 0; i < u->n_networks; i++)
        free(u->networks[i].name);
    free(u->networks);
    u->networks = NULL;
    u->n_networks = 0;
}

void unit_unref(struct unit *u)
{
    if (--u->refs > 0)
        return;
    timer_stop(&u->grace);
    health_free(&u->health);
    prepare_free_scratch(u);
    free(u->view_args); /* their texts are the record's */
    free(u->view_env);
    strv_free(u->mount_sources);
    unit_volumes_done(&u->volumes);
    if (u->standalone != NULL)
        standalone_free(u->standalone);
    record_done(&u->record);
    free_ports(u);
    free_networks(u);
    free(u);
}

void unit_drop(struct unit *u)
{
    struct err gone;
    err_set(&gone, ERR_NOT_FOUND, "No such container: %s", u->id);
    waiters_settle(&u->waiters, UNTIL_ANY, 0, &gone);
    waiters_release(&u->waiters);
    if (u->standalone != NULL)
        standalone_stop_timers(u->standalone);
    list_remove(&u->link);
    timer_stop(&u->grace);
    health_stop(&u->health);
    u->runner = NULL;
    unit_unref(u);
}

bool unit_is_dead(const struct unit *u)
{
    return u->runner == NULL || u->runner->closing;
}

struct unit *unit_find(struct runner *r, struct id task_id)
{
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (u->standalone == NULL && id_equal(u->record.task_id, task_id))
            return u;
    return NULL;
}

char *const *unit_mount_sources(struct unit *u)
{
    const ContainerSpec *c = u->record.spec->spec->container;
    if (u->mount_sources != NULL)
        return u->mount_sources;
    u->mount_sources = xcalloc(c->n_mounts + 1, sizeof(char *));
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Mount *m = c->mounts[i];
        u->mount_sources[i] = m->type == MOUNT__TYPE__VOLUME
                                  ? volumes_path(u->runner->volumes, m->source)
                              : m->type == MOUNT__TYPE__BIND
                                  ? docker_paths_resolve(&u->runner->docker_paths, m->source)
                                  : xstrdup("");
    }
    return u->mount_sources;
}

void unit_event(struct unit *u, const char *action)
{
    unit_event_with(u, action, NULL);
}

void unit_event_with(struct unit *u, const char *action, const char *const *more)
{
    struct runner *r = u->runner;
    if (r->on_event == NULL)
        return;
    struct container_view v = unit_view(u);
    r->on_event(r->on_event_arg, &v, action, more);
}

void unit_event_kill(struct unit *u, int signo)
{
    CLEANUP(freep) char *number = xasprintf("%d", signo);
    unit_event_with(u, "kill", (const char *const[]){"signal", number, NULL});
}

void unit_event_volumes(struct unit *u, const char *action)
{
    struct runner_event event = {.type = "volume", .action = action};
    for (size_t at = 0; at < u->changed_volumes.len && !unit_is_dead(u);) {
        event.name = (const char *)u->changed_volumes.data + at;
        event.driver = event.name + strlen(event.name) + 1;
        at += strlen(event.name) + strlen(event.driver) + 2;
        runner_tell(u->runner, &event);
    }
    buf_done(&u->changed_volumes);
}

static void write_mac(char ret[MAC_CHARS + 1], const uint8_t mac[6])
{
    snprintf(ret, MAC_CHARS + 1, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
             mac[4], mac[5]);
}

static const NetworkAttachment *attachment_to(const struct unit *u, const char *network_id)
{
    const TaskSpec *t = u->record.spec->spec;
    for (size_t i = 0; i < t->n_networks; i++)
        if (strcmp(t->networks[i]->target, network_id) == 0)
            return t->networks[i];
    return NULL;
}

void unit_add_network(struct unit *u, const struct overlay_interface *from)
{
    u->networks = xreallocarray(u->networks, u->n_networks + 1, sizeof(*u->networks));
    struct container_network *to = &u->networks[u->n_networks++];
    *to = (struct container_network){.name = xstrdup(from->network_name),
                                     .id = id_text(from->network),
                                     .ip = ip_text(from->v4.ip),
                                     .ip6 = ip_text(from->v6.ip),
                                     .gateway = ip_text(from->gateway),
                                     .ip_prefix = from->v4.bits,
                                     .ip6_prefix = from->v6.bits};
    to->is_local = local_network_find(u->runner, to->id.s) != NULL;
    write_mac(to->mac, from->mac);
    const NetworkAttachment *asked = attachment_to(u, to->id.s);
    if (asked != NULL) {
        to->aliases = asked->aliases;
        to->n_aliases = asked->n_aliases;
    }
}

void unit_set_networks(struct unit *u, const struct overlay_interface *list, size_t n)
{
    free_networks(u);
    for (size_t i = 0; i < n; i++)
        unit_add_network(u, &list[i]);
}

void unit_forget_network(struct unit *u, const char *network_id)
{
    for (size_t i = 0; i < u->n_networks; i++) {
        if (strcmp(u->networks[i].id.s, network_id) != 0)
            continue;
        free(u->networks[i].name);
        memmove(&u->networks[i], &u->networks[i + 1], (--u->n_networks - i) * sizeof(*u->networks));
        return;
    }
}

void unit_set_attachment(struct unit *u, const struct network_attachment *a)
{
    u->net = *a;
    u->net.ports = NULL;
    u->net.ports_len = 0;
    inet_ntop(AF_INET, &a->ip, u->ip_text, sizeof(u->ip_text));
    inet_ntop(AF_INET, &a->gateway, u->gateway_text, sizeof(u->gateway_text));
    write_mac(u->mac_text, a->mac);
    free_ports(u);
    u->ports = xcalloc(a->ports_len + 1, sizeof(*u->ports));
    for (size_t i = 0; i < a->ports_len; i++) {
        PortConfig *p = xmalloc(sizeof(*p));
        port_config__init(p);
        p->protocol = a->ports[i].proto == IPPROTO_UDP ? PORT_CONFIG__PROTOCOL__UDP
                                                       : PORT_CONFIG__PROTOCOL__TCP;
        p->target_port = a->ports[i].container_port;
        p->published_port = a->ports[i].host_port;
        p->mode = PORT_CONFIG__MODE__HOST;
        if (u->standalone != NULL && a->ports[i].host_ip.s_addr != INADDR_ANY)
            p->listen =
                xasprintf("%s/32", ip_text(ip_from_v4(ntohl(a->ports[i].host_ip.s_addr))).s);
        u->ports[u->n_ports++] = p;
    }
}

void unit_forget_addresses(struct unit *u)
{
    free_networks(u);
    unit_forget_bridge(u);
}

void unit_forget_bridge(struct unit *u)
{
    free_ports(u);
    u->net = (struct network_attachment){0};
    u->ip_text[0] = u->gateway_text[0] = u->mac_text[0] = '\0';
}

/* ---------------------------------------------------------------- answers */

/* A request's answer on its way: the request is the task's, which waits for it. */
struct answer {
    struct defer defer;
    struct list link;
    struct executor_req *req;
    struct unit *unit; /* holds a reference: its ports are borrowed. NULL: none */
    int rv;
    struct err e;
};

static void on_answer(struct defer *d)
{
    struct answer *a = CONTAINER_OF(d, struct answer, defer);
    struct container_info info = {0};
    list_remove(&a->link);
    if (a->unit != NULL && !unit_is_dead(a->unit))
        (void)runtime_inspect(a->unit->runner->runtime, a->unit->id, &info, NULL); /* may be gone */
    a->req->host_ids_reason = info.host_ids_reason;
    a->req->cb(a->req, a->rv, &a->e);
    if (a->unit != NULL)
        unit_unref(a->unit);
    free(a);
}

static void answer(struct runner *r, struct unit *u, struct executor_req *req, int rv,
                   const struct err *e)
{
    struct answer *a = xcalloc(1, sizeof(*a));
    a->req = req;
    a->unit = u != NULL ? unit_ref(u) : NULL;
    a->rv = rv;
    if (e != NULL)
        a->e = *e;
    list_add_tail(&r->answers, &a->link);
    defer_init(&a->defer, r->loop, on_answer);
    defer_call(&a->defer);
}

void unit_answer(struct unit *u, struct executor_req **at, int rv, const struct err *e)
{
    struct executor_req *req = STEAL(*at);
    struct container_info info;
    if (req == NULL)
        return;
    if (u->phase != UNIT_GONE) {
        snprintf(req->container_id, sizeof(req->container_id), "%s", u->id);
        if (runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0)
            req->pid = info.pid;
        req->ports = u->ports;
        req->n_ports = u->n_ports;
    }
    answer(u->runner, u, req, rv, e);
}

void unit_answer_none(struct runner *r, struct executor_req *req, int rv, const struct err *e)
{
    answer(r, NULL, req, rv, e);
}

void unit_drop_all(struct runner *r)
{
    LIST_FOR_EACH(a, &r->answers, struct answer, link) {
        defer_cancel(&a->defer);
        list_remove(&a->link);
        if (a->unit != NULL)
            unit_unref(a->unit);
        free(a);
    }
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        unit_drop(u);
}
