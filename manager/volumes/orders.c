/* orders.c - see orders.h. */
#include "manager/volumes/orders.h"

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/volumes/volume_pause.h"
#include "proto/node.pb-c.h"

static void buf_free(void *p)
{
    if (p != NULL)
        buf_done(p);
    free(p);
}

void volume_orders_init(struct volume_orders *o)
{
    map_init(&o->sent, 0);
}

void volume_orders_done(struct volume_orders *o)
{
    map_done(&o->sent, buf_free);
}

void volume_orders_forget(struct volume_orders *o, struct id node)
{
    buf_free(map_del(&o->sent, node.b, ID_BYTES));
}

/* Packed messages that follow each other are one message with all their orders. */
static void add_order(struct map *wanted, struct id node, VolumeOrder *order)
{
    struct buf *b = map_get(wanted, node.b, ID_BYTES);
    if (b == NULL) {
        b = xcalloc(1, sizeof(*b));
        (void)map_set(wanted, node.b, ID_BYTES, b);
    }
    VolumeOrders one = VOLUME_ORDERS__INIT;
    one.orders = &order;
    one.n_orders = 1;
    uint8_t *at = buf_reserve(b, volume_orders__get_packed_size(&one));
    b->len += volume_orders__pack(&one, at);
}

static void add_move(struct map *wanted, const struct store *s, const struct resource *record,
                     const VolumeCopy *copy)
{
    const VolumeMove *move = copy->move;
    struct id source = field_id(copy->node_id), target = field_id(move->target);
    bool has_moved = copy->state == VOLUME_COPY__STATE__MOVED;
    VolumeOrder order = VOLUME_ORDER__INIT;
    order.move_id = move->id;
    order.volume = record->o->name;
    order.role = VOLUME_ORDER__ROLE__SOURCE;
    order.step = has_moved                               ? VOLUME_ORDER__STEP__COMMIT
                 : move->step == VOLUME_MOVE__STEP__COPY ? VOLUME_ORDER__STEP__COPY
                                                         : VOLUME_ORDER__STEP__FINAL;
    order.peer_id = move->target;
    order.peer_name = (char *)volume_node_name(s, record->o->volume, target);
    add_order(wanted, source, &order);
    if (has_moved || (move->step == VOLUME_MOVE__STEP__COPY && !move->is_stuck &&
                      volume_pause_awaits_task(s, record->o->name, target)))
        return; /* the target would refuse while a container uses the name */
    const struct node *n = store_node(s, source);
    order.role = VOLUME_ORDER__ROLE__TARGET;
    order.step = (VolumeOrder__Step)move->step;
    order.peer_id = copy->node_id;
    order.peer_name = (char *)volume_node_name(s, record->o->volume, source);
    order.sets_aside = move->sets_aside;
    if (n != NULL && n->o->description != NULL) {
        order.peer_host = n->o->data_addr[0] != '\0' ? n->o->data_addr : n->o->addr;
        order.peer_port = n->o->description->volume_port;
    }
    add_order(wanted, target, &order);
}

static bool are_equal(const struct buf *a, const struct buf *b)
{
    return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

bool volume_orders_send(struct volume_orders *o, const struct store *s,
                        const struct volume_reports *reports, const struct volumes_ops *ops,
                        void *arg)
{
    const struct buf none = {0};
    struct map wanted;
    map_init(&wanted, 0);
    for (const struct resource *r = volume_next_record(s, NULL); r != NULL;
         r = volume_next_record(s, r))
        for (size_t i = 0; i < r->o->volume->n_copies; i++)
            if (r->o->volume->copies[i]->move != NULL)
                add_move(&wanted, s, r, r->o->volume->copies[i]);
    bool is_sent = true;
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n)) {
        const struct buf *sent = map_get(&o->sent, n->id.b, ID_BYTES);
        const struct buf *now = map_get(&wanted, n->id.b, ID_BYTES);
        now = now != NULL ? now : &none;
        if (!volume_reports_are_fresh(reports, n->id) || (sent != NULL && are_equal(sent, now)))
            continue;
        if (ops->send(arg, n->id, METHOD__VOLUME_ORDERS, now->data, now->len) < 0) {
            is_sent = false;
            continue;
        }
        struct buf *kept = map_del(&wanted, n->id.b, ID_BYTES);
        buf_free(
            map_set(&o->sent, n->id.b, ID_BYTES, kept != NULL ? kept : xcalloc(1, sizeof(*kept))));
    }
    map_done(&wanted, buf_free);
    return is_sent;
}
