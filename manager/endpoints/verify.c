/* verify.c - have the nodes in their kernels what the tables say? See endpoints.h.
 *
 *     all changes are in the tables ─► a question for each node and table, once it was sent all of
 *     it ─► NETWORK_VERIFY ─► NETWORK_VERIFIED ─► on_answer()
 *
 * What an agent is sent it takes in order. So it compares with the table that we have when we ask,
 * however much changes meanwhile. */
#include "common/mem.h"
#include "manager/calls/node_calls.h"
#include "manager/endpoints/readers.h"

#define TICK_MS       10
#define TURN_MESSAGES 250 /* as in readers.c */
#define TURN_LOOKS    1000

enum question_state { UNASKED, ASKED, ANSWERED };

struct question {
    struct id node, network; /* none: what is there besides */
    enum question_state state;
    uint64_t checksum; /* of the table when it was asked */
};

struct verify {
    struct endpoints *endpoints;
    struct id network;
    struct endpoints_verify_ops ops;
    void *arg;
    struct timer tick;
    uint64_t due_ms;
    uint64_t index; /* the store's, when we were asked: so far it is to be in the tables */
    bool is_begun;
    bool has_one_node;
    struct node_caller caller;
    struct question *questions;
    size_t n, n_open;
    size_t next; /* to be looked at: they take turns */
};

static void verify_free(struct verify *v)
{
    node_caller_cancel(&v->caller);
    timer_stop(&v->tick);
    v->endpoints->verify = NULL;
    free(v->questions);
    free(v);
}

void endpoints_verify_stop(struct verify *v)
{
    verify_free(v);
}

static void end(struct verify *v, bool is_whole)
{
    struct endpoints_verify_ops ops = v->ops;
    void *arg = v->arg;
    verify_free(v);
    ops.on_end(arg, is_whole);
}

void verify_done(struct endpoints *e)
{
    if (e->verify != NULL)
        end(e->verify, false);
}

/* ---------------------------------------------------------------- questions */

static void add(struct verify *v, struct id node, struct id network)
{
    v->questions = xreallocarray(v->questions, v->n + 1, sizeof(*v->questions));
    v->questions[v->n++] = (struct question){.node = node, .network = network};
}

static void add_table(struct verify *v, const struct net_table *t)
{
    for (const struct reader *rd = reader_next(t, NULL); rd != NULL; rd = reader_next(t, rd))
        if (rd->held > 0)
            add(v, rd->host->id, t->network);
}

/* Who is to be asked is known when all that has been committed is in the tables. */
static bool begin(struct verify *v)
{
    struct endpoints *e = v->endpoints;
    bool is_behind = timer_running(&e->gather_timer) && e->published < v->index;
    if (!e->is_made || e->is_refreshing || is_behind)
        return false;
    const struct net_table *t = endpoints_table(e, v->network);
    if (t != NULL)
        add_table(v, t);
    if (id_is_none(v->network)) {
        for (size_t it = 0; (t = map_next(&e->tables, &it, NULL, NULL)) != NULL;)
            add_table(v, t);
        const struct host *h;
        for (size_t it = 0; (h = map_next(&e->hosts, &it, NULL, NULL)) != NULL;)
            if (h->is_known)
                add(v, h->id, (struct id){0});
    }
    size_t nodes = 0;
    const struct host *any;
    for (size_t it = 0; nodes < 2 && (any = map_next(&e->hosts, &it, NULL, NULL)) != NULL;)
        nodes += any->is_known;
    v->has_one_node = nodes == 1;
    v->n_open = v->n;
    return true;
}

static void finish(struct verify *v, struct question *q, const NetworkVerified *found,
                   const char *error)
{
    q->state = ANSWERED;
    v->n_open--;
    v->ops.on_answer(v->arg, q->node, q->network, found, error);
}

/* It needs the network no more: there is nothing to ask. */
static void drop(struct verify *v, struct question *q)
{
    q->state = ANSWERED;
    v->n_open--;
}

static void on_verified(const struct node_call *call, const NetworkVerified *m)
{
    struct verify *v = CONTAINER_OF(call->caller, struct verify, caller);
    struct question *q = call->arg;
    if (q->state != ASKED || call->error == ERR_CORRUPT)
        return;
    if (m == NULL) {
        q->state = UNASKED; /* the next session may have another table */
        return;
    }
    const char *error = m->error[0] != '\0' ? m->error : NULL;
    if (error == NULL && m->checksum != q->checksum)
        error = "its endpoint table differs from the managers'";
    finish(v, q, m, error);
    if (v->n_open == 0) /* not from here: our caller may be the store's or another's */
        timer_start(&v->tick, 0);
}

/* True if a message was sent. */
static bool ask(struct verify *v, struct question *q)
{
    struct endpoints *e = v->endpoints;
    const struct host *h = host_find(e, q->node);
    const struct net_table *t = endpoints_table(e, q->network);
    const struct reader *rd = h != NULL && t != NULL ? reader_find(t, h) : NULL;
    bool is_of_table = !id_is_none(q->network);
    if (h == NULL || !h->is_known || (is_of_table && rd == NULL)) {
        drop(v, q);
        return false;
    }
    if (!h->is_connected) {
        finish(v, q, NULL, "it has no session with the leader");
        return false;
    }
    if (q->state == ASKED || (is_of_table && !reader_is_told(rd)) || e->ops->is_full(e->arg, h->id))
        return false;
    NetworkVerify m = NETWORK_VERIFY__INIT;
    m.is_only_node = v->has_one_node;
    if (is_of_table)
        m.network_id = (ProtobufCBinaryData){ID_BYTES, q->network.b};
    (void)node_call_network_verify(&v->caller, h->id, &m, on_verified, q);
    q->state = ASKED;
    q->checksum = is_of_table ? reader_checksum(rd) : 0;
    return true;
}

/* ---------------------------------------------------------------- time */

/* Goes on behind the last one that was looked at. Who was asked is looked at again in its turn: its
 * session may be another. */
static void look_at_some(struct verify *v, bool is_over)
{
    size_t sent = 0, looks = 0;
    for (size_t i = 0; i < v->n && sent < TURN_MESSAGES && looks < TURN_LOOKS; i++) {
        struct question *q = &v->questions[v->next];
        v->next = (v->next + 1) % v->n;
        if (q->state == ANSWERED)
            continue;
        looks++;
        sent += ask(v, q);
        if (is_over && q->state != ANSWERED)
            finish(v, q, NULL,
                   q->state == ASKED ? "no answer in time"
                                     : "it does not read the messages sent to it");
    }
}

static void on_tick(struct timer *timer)
{
    struct verify *v = CONTAINER_OF(timer, struct verify, tick);
    bool is_over = loop_now_ms(v->endpoints->loop) >= v->due_ms;
    v->is_begun = v->is_begun || begin(v);
    look_at_some(v, is_over);
    if (v->n_open == 0 && (v->is_begun || is_over))
        end(v, v->is_begun);
    else
        timer_start(&v->tick, is_over ? 1 : TICK_MS);
}

struct verify *endpoints_verify(struct endpoints *e, struct id network,
                                struct endpoints_verify_ops ops, void *arg)
{
    if (e->verify != NULL)
        return NULL;
    struct verify *v = e->verify = xcalloc(1, sizeof(*v));
    v->endpoints = e;
    v->network = network;
    v->ops = ops;
    v->arg = arg;
    v->index = store_index(e->store);
    v->due_ms = loop_now_ms(e->loop) + ENDPOINTS_VERIFY_MS;
    node_caller_init(&v->caller, e->calls);
    timer_init(&v->tick, e->loop, on_tick);
    timer_start(&v->tick, 0);
    return v;
}
