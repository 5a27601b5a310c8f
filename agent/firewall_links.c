/* firewall_links.c - connects network/firewall to the node's state and to `swarm net verify`. */
#include <sys/socket.h>

#include "agent/agent_internal.h"
#include "agent/host_check.h"
#include "agent/network/firewall/firewall.h"
#include "agent/network/overlay/overlay.h"
#include "agent/options.h"
#include "common/buf.h"
#include "common/ip.h"
#include "common/mem.h"
#include "proto/port.h"

/* A question of the leader that waits for a scan of the firewall. */
struct pending_verify {
    struct agent *agent;
    uint64_t number;
    struct id network;
};

static struct cluster_ports cluster_ports(void *arg)
{
    const struct agent *g = arg;
    struct node_info info;
    struct ip address;
    if (g->node == NULL)
        return (struct cluster_ports){0};
    node_info(g->node, &info);
    if (info.state == NODE_INACTIVE && g->host_check != NULL &&
        host_check_is_running(g->host_check))
        return (struct cluster_ports){AF_INET, SWARM_PORT, DATA_PATH_PORT};
    if (info.state != NODE_ACTIVE)
        return (struct cluster_ports){0};
    return (struct cluster_ports){.family =
                                      ip_parse(info.node_addr, &address) ? address.family : AF_INET,
                                  .control = info.is_manager ? info.listen_port : 0,
                                  .data = g->data_path_port};
}

int agent_open_firewall(struct agent *g, struct err *e)
{
    struct firewall_options opt = {.bridge = g->options->bridge,
                                   .read_only = g->options->no_iptables,
                                   .cluster_ports = cluster_ports,
                                   .arg = g};
    return firewall_open(&g->firewall, g->loop, &opt, e);
}

const struct findings *agent_firewall_findings(void *arg)
{
    const struct agent *g = arg;
    return g->firewall != NULL ? firewall_findings(g->firewall) : NULL;
}

static void on_refreshed(void *arg)
{
    CLEANUP(freep) struct pending_verify *p = arg;
    NetworkVerify q = NETWORK_VERIFY__INIT;
    q.number = p->number;
    q.network_id = (ProtobufCBinaryData){ID_BYTES, p->network.b};
    if (!p->agent->closing)
        overlay_verify(p->agent->overlay, &q);
}

void agent_on_network_verify(void *arg, const NetworkVerify *q)
{
    struct agent *g = arg;
    struct pending_verify *p = xcalloc(1, sizeof(*p));
    p->agent = g;
    p->number = q->number;
    (void)id_from_bytes(q->network_id.data, q->network_id.len, &p->network); /* none: all zeros */
    g->is_only_node = q->is_only_node;
    firewall_refresh(g->firewall, on_refreshed, p);
}

char *agent_verify_error(struct agent *g, const char *error)
{
    CLEANUP(buf_done) struct buf text = {0};
    const struct findings *f = agent_firewall_findings(g);
    buf_adds(&text, error);
    for (size_t i = 0; f != NULL && i < f->n; i++)
        if (f->v[i].kind == FINDING_FORWARD || !g->is_only_node)
            buf_addf(&text, "%s%s", text.len > 0 ? "\n" : "", f->v[i].text);
    return xstrdup(buf_str(&text));
}
