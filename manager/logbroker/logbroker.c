/* logbroker.c - see logbroker.h. Here: who is there, and to whom news goes. */
#include <assert.h>

#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/logbroker/broker.h"
#include "manager/logbroker/source.h"
#include "manager/logbroker/subscription.h"
#include "proto/message.h"
#include "proto/scan.h"

/* Of LogsData, as proto/node.proto numbers them. */
#define SOURCE_FIELD 1
#define END_FIELD    3

/* Of one message: what unpacking it costs. An agent's has some 2,000 lines of five. */
#define LINES_FIELDS_MAX (192u * 1024)

static void on_store_event(struct store_watcher *w, const struct store_event *ev)
{
    struct logbroker *b = CONTAINER_OF(w, struct logbroker, watcher);
    LIST_FOR_EACH(s, &b->subscriptions, struct log_subscription, link) {
        if (ev->kind == OBJECT_KIND__OBJECT_TASK)
            subscription_on_task(s, ev);
        else if (ev->type == STORE_REMOVED && ev->kind == OBJECT_KIND__OBJECT_NODE)
            subscription_on_node_removed(s, ev->id);
        else if (ev->type == STORE_REMOVED && ev->kind == OBJECT_KIND__OBJECT_SERVICE)
            subscription_wake(s);
    }
}

static void on_store_reset(struct store_watcher *w)
{
    struct logbroker *b = CONTAINER_OF(w, struct logbroker, watcher);
    LIST_FOR_EACH(s, &b->subscriptions, struct log_subscription, link)
        if (s->query.follow)
            subscription_rescan(s);
}

struct logbroker *logbroker_new(struct loop *loop, struct store *store,
                                const struct logbroker_ops *ops, void *arg)
{
    struct logbroker *b = xcalloc(1, sizeof(*b));
    b->loop = loop;
    b->store = store;
    b->ops = ops;
    b->arg = arg;
    list_init(&b->subscriptions);
    map_init(&b->streams, 0);
    loop_random(loop, &b->next_stream, sizeof(b->next_stream));
    b->watcher.on_event = on_store_event;
    b->watcher.on_reset = on_store_reset;
    store_watch(store, &b->watcher);
    return b;
}

void logbroker_free(struct logbroker *b)
{
    if (b == NULL)
        return;
    store_unwatch(b->store, &b->watcher);
    while (!list_empty(&b->subscriptions))
        subscription_end(LIST_FIRST(&b->subscriptions, struct log_subscription, link),
                         "the leader changed: try again");
    assert(b->held_bytes == 0 && b->streams.len == 0 && b->n_subscriptions == 0);
    map_done(&b->streams, NULL);
    free(b);
}

/* ---------------------------------------------------------------- nodes */

static void take_lines(struct source *s, const uint8_t *p, size_t n)
{
    struct err e = {0};
    LogsData *d = message_unpack_within(&logs_data__descriptor, LINES_FIELDS_MAX, n, p, &e);
    if (d != NULL) {
        source_data(s, d, n);
        return;
    }
    log_warn("logs: task %s on node %s: %s -> stopped reading its log", id_text(s->task).s,
             id_text(s->node).s, e.msg);
    source_end(s, "the node sent lines that cannot be read", true);
}

void logbroker_on_note(struct logbroker *b, struct id node, uint16_t method, const uint8_t *p,
                       size_t n)
{
    if (method != METHOD__LOGS_DATA)
        return;
    /* Whose lines these are stands beside them: they are unpacked only if somebody waits for them.
     */
    uint64_t number, end;
    bool readable = scan_number(p, n, SOURCE_FIELD, &number) && scan_number(p, n, END_FIELD, &end);
    struct source *s = readable ? map_get(&b->streams, &number, sizeof(number)) : NULL;
    if (!readable)
        throttle_log(&b->unreadable, loop_now_ms(b->loop), LOG_WARN,
                     "node %s: log lines that cannot be read -> ignored", id_text(node).s);
    else if (s != NULL && id_equal(s->node, node))
        take_lines(s, p, n);
    else if (s != NULL)
        throttle_log(&b->unasked, loop_now_ms(b->loop), LOG_WARN,
                     "node %s: log lines that were not requested -> ignored", id_text(node).s);
    else if (end == 0) /* it did not hear that it should stop */
        broker_send_stop(b, node, number);
}

void logbroker_on_session(struct logbroker *b, struct id node, bool up)
{
    LIST_FOR_EACH(s, &b->subscriptions, struct log_subscription, link)
        subscription_on_session(s, node, up);
}

const char *broker_node_name(const struct logbroker *b, struct id node, struct id_text *buf)
{
    const struct node *n = store_node(b->store, node);
    *buf = id_text(node);
    return n != NULL && n->o->description != NULL && n->o->description->hostname[0] != '\0'
               ? n->o->description->hostname
               : buf->s;
}

int broker_send(struct logbroker *b, struct id node, uint16_t method, const ProtobufCMessage *m)
{
    size_t n = protobuf_c_message_get_packed_size(m);
    CLEANUP(freep) uint8_t *out = xmalloc(n);
    protobuf_c_message_pack(m, out);
    return b->ops->send_note(b->arg, node, method, out, n);
}

void broker_send_stop(struct logbroker *b, struct id node, uint64_t stream)
{
    LogsStop m = LOGS_STOP__INIT;
    m.source = stream;
    /* An agent that does not hear it runs out of credit, and hears it when it sends again. */
    (void)broker_send(b, node, METHOD__LOGS_STOP, &m.base);
}

uint64_t broker_next_stream(struct logbroker *b)
{
    if (++b->next_stream == 0)
        b->next_stream = 1;
    return b->next_stream;
}

void broker_open_stream(struct logbroker *b, struct source *s)
{
    void *old = map_set(&b->streams, &s->stream, sizeof(s->stream), s);
    assert(old == NULL);
}

void broker_close_stream(struct logbroker *b, struct source *s)
{
    void *old = map_del(&b->streams, &s->stream, sizeof(s->stream));
    assert(old == s);
}

/* ---------------------------------------------------------------- clients */

struct log_subscription *logbroker_subscribe(struct logbroker *b, const struct log_query *query,
                                             const struct log_sink_ops *sink, void *arg,
                                             struct err *e)
{
    if (b->n_subscriptions >= LOG_SUBSCRIPTIONS_MAX) {
        (void)err_set(e, ERR_LIMIT,
                      "too many logs are being read: the limit is %d; try again later",
                      LOG_SUBSCRIPTIONS_MAX);
        return NULL;
    }
    struct log_subscription *s = subscription_new(b, query, sink, arg, e);
    if (s == NULL)
        return NULL;
    list_add_tail(&b->subscriptions, &s->link);
    b->n_subscriptions++;
    return s;
}

void logbroker_pause(struct log_subscription *s)
{
    s->paused = true;
}

void logbroker_resume(struct log_subscription *s)
{
    s->paused = false;
    subscription_wake(s);
}

void logbroker_unsubscribe(struct log_subscription *s)
{
    s->gone = true;
    if (s->in_turn)
        return; /* the turn ends it */
    LIST_FOR_EACH(src, &s->sources[SOURCE_READING], struct source, link)
        source_end(src, NULL, true);
    subscription_free(s);
}

size_t logbroker_subscriptions(const struct logbroker *b)
{
    return b->n_subscriptions;
}
