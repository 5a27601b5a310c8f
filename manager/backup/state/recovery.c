/* recovery.c - see recovery.h. */
#include "manager/backup/state/recovery.h"

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "proto/message.h"

#define NAMED_MAX            10
#define FORMER_INHERITED_MAX 32
#define FENCE_LIFE_NS        (INT64_C(365) * 86400 * 1000000000)

bool store_was_just_restored(const struct store *s, int64_t now_ns)
{
    const Cluster *c = store_cluster(s);
    return c != NULL && c->recovery != NULL && c->recovery->backup_at_ns != 0 &&
           now_ns - c->recovery->at_ns <= RECOVERY_ADMIT_NS;
}

bool store_is_in_grace(const struct store *s)
{
    const Cluster *c = store_cluster(s);
    return c != NULL && c->recovery != NULL && c->recovery->grace_ns > 0;
}

bool task_is_adopted(const struct store *s, const struct task *t)
{
    const Recovery *r = store_cluster(s)->recovery;
    return r != NULL && t->created_at_ns == r->at_ns;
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
    if (store_cluster(s)->recovery->awaited_backup[0] != '\0') {
        buf_adds(&text, ". It waits for its volumes: run `swarm restore --repository` again");
        return buf_steal_str(&text);
    }
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n)) {
        if (!grace_waits_for(n) || ++count > NAMED_MAX)
            continue;
        const char *name = node_hostname_or(n, "");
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

void recovery_inherit_former(Recovery *r, const struct store *s)
{
    const Recovery *last = store_cluster(s)->recovery;
    for (size_t i = 0; last != NULL && i < last->n_former && i < FORMER_INHERITED_MAX; i++) {
        struct id node = field_id(last->former[i]->node_id);
        bool is_named = id_equal(node, field_id(r->node_id));
        for (size_t k = 0; k < r->n_former; k++)
            is_named |= id_equal(node, field_id(r->former[k]->node_id));
        if (!is_named && recovery_must_fence(s, last->former[i], r->at_ns))
            recovery_add_former(r, node, last->former[i]->addr);
    }
}

bool recovery_must_fence(const struct store *s, const FormerManager *former, int64_t now_ns)
{
    const struct node *n = store_node(s, field_id(former->node_id));
    return now_ns - store_cluster(s)->recovery->at_ns < FENCE_LIFE_NS &&
           (n == NULL || n->o->state != NODE__STATE__READY);
}

uint64_t recovery_next_epoch(uint64_t epoch, int64_t now_ns)
{
    int64_t now_s = now_ns / 1000000000;
    return now_s > 0 && (uint64_t)now_s > epoch ? (uint64_t)now_s : epoch + 1;
}
