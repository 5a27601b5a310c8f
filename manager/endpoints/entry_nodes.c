/* entry_nodes.c - which rows of the ingress network a node gets.
 *
 * Every node accepts clients for published ports: it is an entry node. A task answers through the
 * entry node that was called, so a node that runs a task on the ingress network needs the NodeRow
 * of every node. The others only forward to tasks, whose rows name their hosts. In a large swarm
 * they read the short table, which joins and state changes of other nodes leave alone:
 *
 *     full table    services, tasks, all nodes
 *     short table   services, tasks, lost nodes that have tasks here; plus the reader's own row
 *
 * An agent cannot tell them apart. It goes from one to the other by a full set. Which one it reads
 * follows from the store, so the next leader expects the same checksum. */
#include "common/mem.h"
#include "manager/endpoints/readers.h"

static bool has_tasks(const struct reader *rd)
{
    return rd != NULL && rd->held > (rd->is_way_in ? 1U : 0U);
}

/* Clients of a lost node's tasks are reset by the entry nodes. */
static void refresh_rows(struct endpoints *e, const struct host *h, const struct reader *rd,
                         NodeRow *row)
{
    struct net_table *t = e->ingress;
    uint64_t index = e->is_made ? store_index(e->store) : h->changed_at;
    if (row != NULL)
        (void)net_table_set(t, ROW_NODE, &row->base, index);
    else if (net_table_find(t, h->id) != NULL)
        net_table_remove(t, h->id, store_index(e->store));
    if (row != NULL && row->lost && has_tasks(rd))
        (void)net_table_set(t->short_table, ROW_NODE, &row->base, index);
    else if (net_table_find(t->short_table, h->id) != NULL)
        net_table_remove(t->short_table, h->id, store_index(e->store));
}

/* A node that hears its own row is not lost, and one that comes back shall find it unchanged. */
static void choose_table(struct endpoints *e, struct reader *rd, const NodeRow *row)
{
    bool reads_short = e->has_many_nodes && !has_tasks(rd);
    struct row *own = NULL;
    if (reads_short && row != NULL) {
        NodeRow not_lost = *row;
        not_lost.lost = false;
        own = row_new(ROW_NODE, &not_lost.base);
    }
    reader_switch(e, rd, reads_short ? e->ingress->short_table : e->ingress, own);
}

void entry_node_refresh(struct endpoints *e, struct host *h)
{
    struct net_table *t = e->ingress;
    struct reader *rd = reader_find(t, h);
    bool is_entry = e->is_open && h->is_known;
    bool was_entry = rd != NULL && rd->is_way_in;
    if (is_entry && !was_entry) {
        rd = reader_hold(e, t, h);
        rd->is_way_in = true;
    } else if (!is_entry && was_entry) {
        rd->is_way_in = false;
        reader_release(e, rd);
    }
    NodeRow row = NODE_ROW__INIT;
    row.id = (ProtobufCBinaryData){ID_BYTES, h->id.b};
    row.address = h->ingress_address;
    row.host = (ProtobufCBinaryData){h->ip.family == AF_INET ? 4 : 16, h->ip.b};
    row.lost = h->is_lost;
    row.esp = t->is_encrypted ? h->esp : 0;
    bool has_row = h->ingress_address != 0 && !ip_is_none(h->ip);
    refresh_rows(e, h, rd, has_row ? &row : NULL);
    if (rd != NULL && rd->held > 0) /* one that is about to leave keeps what it has */
        choose_table(e, rd, has_row ? &row : NULL);
}

void entry_node_on_tasks(struct endpoints *e, const struct reader *rd)
{
    bool is_ingress = e->ingress != NULL && id_equal(rd->table->network, e->ingress->network);
    if (is_ingress && rd->held <= (rd->is_way_in ? 2U : 1U)) /* its first, or its last */
        entry_node_refresh(e, rd->host);
}

void entry_nodes_mark_all(struct endpoints *e)
{
    const struct host *h = NULL;
    for (size_t it = 0; (h = map_next(&e->hosts, &it, NULL, NULL)) != NULL;)
        endpoints_mark(e, OBJECT_KIND__OBJECT_NODE, h->id);
}

bool entry_nodes_review(struct endpoints *e)
{
    bool is_open = e->ingress != NULL && e->ingress->n_services > 0;
    bool has_many_nodes = store_node_count(e->store) > ENDPOINTS_FULL_INGRESS_NODES;
    bool has_changed = is_open != e->is_open || (is_open && has_many_nodes != e->has_many_nodes);
    e->is_open = is_open;
    e->has_many_nodes = has_many_nodes;
    if (has_changed)
        entry_nodes_mark_all(e);
    return has_changed;
}
