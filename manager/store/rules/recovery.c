/* recovery.c - see recovery.h. */
#include "manager/store/rules/recovery.h"

#include "common/mem.h"
#include "proto/message.h"

#define NAMED_MAX 10

bool store_is_in_grace(const struct store *s)
{
    const Cluster *c = store_cluster(s);
    return c != NULL && c->recovery != NULL && c->recovery->grace_ns > 0;
}

bool grace_waits_for(const struct node *n)
{
    return n->o->state == NODE__STATE__UNKNOWN &&
           n->o->spec->availability != NODE_SPEC__AVAILABILITY__DRAIN;
}

char *grace_waiting_text(const struct store *s)
{
    if (!store_is_in_grace(s))
        return NULL;
    struct buf text = {0};
    size_t count = 0;
    buf_adds(&text, "the swarm was just restored, and starts no tasks yet");
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n)) {
        if (!grace_waits_for(n) || ++count > NAMED_MAX)
            continue;
        const char *name = n->o->description != NULL ? n->o->description->hostname : "";
        buf_addf(&text, "%s%s", count == 1 ? ". It waits for " : ", ",
                 name[0] != '\0' ? name : id_text(n->id).s);
    }
    if (count > NAMED_MAX)
        buf_addf(&text, " and %zu more", count - NAMED_MAX);
    if (count > 0)
        buf_adds(&text,
                 ": run `swarm rejoin ADDRESS` there, or drain or remove nodes that are gone");
    return buf_steal_str(&text);
}

void recovery_add_former(Recovery *r, struct id node, const char *addr)
{
    FormerManager former = FORMER_MANAGER__INIT;
    former.node_id = (ProtobufCBinaryData){ID_BYTES, node.b};
    former.addr = (char *)addr;
    r->former = xreallocarray(r->former, r->n_former + 1, sizeof(*r->former));
    r->former[r->n_former++] = message_copy(&former.base);
}
