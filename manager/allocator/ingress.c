/* ingress.c - see ingress.h. */
#include "manager/allocator/ingress.h"

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "proto/network/network_address.h"

Network *ingress_network(void)
{
    Network *n = xmalloc(sizeof(*n));
    network__init(n);
    n->ingress = true;
    return n;
}

Resource *ingress_resource(struct id id, Network *n)
{
    Resource *r = xmalloc(sizeof(*r));
    resource__init(r);
    r->kind = RESOURCE__KIND__NETWORK;
    field_set_id(&r->id, id);
    field_set(&r->name, INGRESS_NAME);
    field_set(&r->json, "{\"Name\":\"" INGRESS_NAME "\",\"Driver\":\"overlay\",\"Ingress\":true}");
    r->network = n;
    return r;
}

static bool publishes_on_all_nodes(const ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->n_ports; i++)
        if (spec->ports[i]->mode == PORT_CONFIG__MODE__INGRESS)
            return true;
    return false;
}

/* Who shares the host's interfaces, or has none, cannot have others beside them. The API refuses
 * such a service now, and did not always. */
static bool can_have_networks(const TaskSpec *t)
{
    for (size_t i = 0; i < t->n_networks; i++)
        if (strcmp(t->networks[i]->target, "host") == 0 ||
            strcmp(t->networks[i]->target, "none") == 0)
            return false;
    return true;
}

bool ingress_is_missing(const Service *svc, struct id ingress)
{
    struct id networks[TASK_NETWORKS_MAX];
    if (!publishes_on_all_nodes(svc->spec) || !can_have_networks(svc->spec->task))
        return false;
    size_t n = task_networks(svc->spec->task, networks);
    for (size_t i = 0; i < n; i++)
        if (id_equal(networks[i], ingress))
            return false;
    return n < TASK_NETWORKS_MAX;
}

void ingress_attach(Service *svc, struct id ingress)
{
    TaskSpec *t = svc->spec->task;
    NetworkAttachment *a = xmalloc(sizeof(*a));
    network_attachment__init(a);
    field_set(&a->target, id_text(ingress).s);
    a->implied = true;
    t->networks = xreallocarray(t->networks, t->n_networks + 1, sizeof(*t->networks));
    t->networks[t->n_networks++] = a;
}
