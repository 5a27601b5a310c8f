/* calls.c - see calls.h. */
#include "manager/allocator/calls.h"

#include <assert.h>

#include "common/map.h"
#include "common/mem.h"
#include "manager/allocator/attach.h"
#include "manager/store/change/change.h"

#define CALLS_A_TURN 64 /* each may look at all tasks of its node */

struct call {
    struct list link;
    struct allocator_call from; /* conn NULL: it is closed */
    AttachRequest *request;
};

static void call_free(struct call *call)
{
    list_remove(&call->link);
    object_free(call->request);
    free(call);
}

static void answer(struct call *call, int rv, const struct err *e)
{
    struct allocator_call from = call->from;
    call_free(call);
    if (from.conn != NULL)
        from.answer(from.conn, from.id, rv, rv < 0 ? e->msg : "");
}

void calls_init(struct calls *cs)
{
    list_init(&cs->waiting);
    list_init(&cs->in_change);
}

void calls_done(struct calls *cs)
{
    LIST_FOR_EACH(call, &cs->waiting, struct call, link)
        call_free(call);
    LIST_FOR_EACH(call, &cs->in_change, struct call, link)
        call_free(call);
}

void calls_add(struct calls *cs, const struct allocator_call *from, const uint8_t *p, size_t n)
{
    struct err e = {0};
    struct call *call = xcalloc(1, sizeof(*call));
    call->from = *from;
    call->request = attach_read(from->method, p, n, &e);
    list_add_tail(&cs->waiting, &call->link);
    if (call->request == NULL)
        answer(call, e.code, &e);
}

/* The agent asks again, over its next connection. */
void calls_on_closed(struct calls *cs, const void *conn)
{
    LIST_FOR_EACH(call, &cs->waiting, struct call, link)
        if (call->from.conn == conn)
            call_free(call);
    LIST_FOR_EACH(call, &cs->in_change, struct call, link)
        if (call->from.conn == conn)
            call->from.conn = NULL;
}

void calls_decide(struct calls *cs, struct networks *networks, struct loop *loop, Change *c)
{
    assert(list_empty(&cs->in_change));
    struct map nodes; /* that have a call in the change */
    size_t decided = 0;
    map_init(&nodes, 0);
    LIST_FOR_EACH(call, &cs->waiting, struct call, link) {
        struct id node = call->from.node;
        if (map_get(&nodes, node.b, ID_BYTES) != NULL)
            continue;
        if (decided++ == CALLS_A_TURN || change_bytes(c) >= CHANGE_BYTES_GOOD)
            break;
        struct err e = {0};
        size_t before = c->n_operations;
        int rv = 0;
        if (call->from.method == METHOD__ATTACH)
            rv = attach_decide(networks, loop, c, node, call->request, &e);
        else
            attach_decide_end(networks, c, node, call->request->attachment);
        if (c->n_operations == before) {
            answer(call, rv, &e);
            continue;
        }
        (void)map_set(&nodes, node.b, ID_BYTES, cs);
        list_remove(&call->link);
        list_add_tail(&cs->in_change, &call->link);
    }
    map_done(&nodes, NULL);
}

/* ERR_NOT_FOUND is one call's fault, and all are decided again: that one is refused then, for the
 * store knows by now what is gone. They go before those that came since. */
void calls_on_verdict(struct calls *cs, int rv, const struct err *e)
{
    struct list *first = cs->waiting.next;
    LIST_FOR_EACH(call, &cs->in_change, struct call, link) {
        if (rv != ERR_NOT_FOUND || call->from.conn == NULL) {
            answer(call, rv, e);
            continue;
        }
        list_remove(&call->link);
        list_add_tail(first, &call->link);
    }
}
