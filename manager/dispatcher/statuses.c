/* statuses.c - see statuses.h. */
#include "manager/dispatcher/statuses.h"

#include "common/list.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/throttle.h"
#include "manager/store/change/change.h"
#include "manager/store/change/valid.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"
#include "proto/task_state.h"

/* A call that nobody has read yet. */
struct queued {
    struct list link;
    const struct wire_ops *wire;
    void *conn; /* NULL: gone */
    struct id node;
    uint64_t call_id;
    size_t n;
    uint8_t bytes[];
};

/* A call that waits for its reports to be committed. */
struct waiting {
    struct list link;
    const struct wire_ops *wire;
    void *conn; /* NULL: gone */
    uint64_t call_id;
};

/* One change: open, or under way. */
struct flight {
    struct list link;
    struct statuses *statuses; /* NULL: statuses_free() came first */
    Change *change;            /* NULL once proposed */
    struct list calls;
};

struct statuses {
    struct loop *loop;
    struct store *store;
    const char *(*lagged)(void *arg, struct id task);
    void *arg;
    struct list queue; /* struct queued */
    size_t queued_bytes;
    struct defer turn;
    struct flight *open; /* gathers; NULL: nothing gathered */
    struct list full;    /* wait for their turn */
    struct list in_flight;
    size_t n_in_flight;
    struct timer timer;
    struct throttle strange, senseless; /* lines that agents cause */
};

static void on_timer(struct timer *t);
static void on_turn(struct defer *d);

struct statuses *statuses_new(struct loop *loop, struct store *store,
                              const char *(*lagged)(void *arg, struct id task), void *arg)
{
    struct statuses *s = xcalloc(1, sizeof(*s));
    s->lagged = lagged;
    s->arg = arg;
    s->loop = loop;
    s->store = store;
    list_init(&s->queue);
    defer_init(&s->turn, loop, on_turn);
    list_init(&s->full);
    list_init(&s->in_flight);
    timer_init(&s->timer, loop, on_timer);
    return s;
}

static void flight_free(struct flight *f)
{
    LIST_FOR_EACH(w, &f->calls, struct waiting, link)
        free(w);
    change_free(f->change);
    free(f);
}

void statuses_free(struct statuses *s)
{
    if (s == NULL)
        return;
    timer_stop(&s->timer);
    defer_cancel(&s->turn);
    LIST_FOR_EACH(q, &s->queue, struct queued, link)
        free(q);
    if (s->open != NULL)
        flight_free(s->open);
    LIST_FOR_EACH(f, &s->full, struct flight, link)
        flight_free(f);
    LIST_FOR_EACH(f, &s->in_flight, struct flight, link) {
        list_remove(&f->link); /* its callback still comes, and frees it */
        f->statuses = NULL;
    }
    free(s);
}

static void forget_conn(struct flight *f, void *conn)
{
    LIST_FOR_EACH(w, &f->calls, struct waiting, link)
        if (w->conn == conn)
            w->conn = NULL;
}

void statuses_on_closed(struct statuses *s, void *conn)
{
    LIST_FOR_EACH(q, &s->queue, struct queued, link)
        if (q->conn == conn)
            q->conn = NULL;
    if (s->open != NULL)
        forget_conn(s->open, conn);
    LIST_FOR_EACH(f, &s->full, struct flight, link)
        forget_conn(f, conn);
    LIST_FOR_EACH(f, &s->in_flight, struct flight, link)
        forget_conn(f, conn);
}

static void advance(struct statuses *s);

static void on_committed(void *arg, int rv, const struct err *e)
{
    struct flight *f = arg;
    struct statuses *s = f->statuses;
    LIST_FOR_EACH(w, &f->calls, struct waiting, link) {
        if (w->conn == NULL || s == NULL)
            continue;
        if (rv == 0)
            w->wire->reply(w->conn, w->call_id, NULL, 0);
        else
            w->wire->fail(w->conn, w->call_id, rv, e->msg); /* the agent says it again */
    }
    if (s != NULL) {
        list_remove(&f->link);
        s->n_in_flight--;
    }
    flight_free(f);
    if (s != NULL)
        advance(s);
}

static void advance(struct statuses *s)
{
    while (s->n_in_flight < STATUSES_IN_FLIGHT && !list_empty(&s->full)) {
        struct flight *f = LIST_FIRST(&s->full, struct flight, link);
        list_remove(&f->link);
        list_add_tail(&s->in_flight, &f->link);
        s->n_in_flight++;
        store_update(s->store, STEAL(f->change), on_committed, f);
    }
    if (!list_empty(&s->queue) && list_empty(&s->full))
        defer_call(&s->turn);
}

static void close_open(struct statuses *s)
{
    if (s->open == NULL)
        return;
    timer_stop(&s->timer);
    struct flight *f = STEAL(s->open);
    list_add_tail(&s->full, &f->link);
    advance(s);
}

static void on_timer(struct timer *t)
{
    close_open(CONTAINER_OF(t, struct statuses, timer));
}

static struct flight *flight_new(struct statuses *s, Change *take)
{
    struct flight *f = xcalloc(1, sizeof(*f));
    f->statuses = s;
    f->change = take;
    list_init(&f->link);
    list_init(&f->calls);
    return f;
}

static struct flight *open_flight(struct statuses *s)
{
    if (s->open == NULL) {
        s->open = flight_new(s, change_new(loop_wall_ns(s->loop)));
        timer_start(&s->timer, STATUSES_GATHER_MS);
    }
    return s->open;
}

/* A node may speak of its own tasks, and only forward. */
static bool is_news(struct statuses *s, struct id node, const StatusUpdate *u, struct id *ret_task)
{
    if (u->status == NULL || !id_from_bytes(u->task_id.data, u->task_id.len, ret_task))
        return false;
    const struct task *t = store_task(s->store, *ret_task);
    if (t == NULL)
        return false; /* forgotten meanwhile; the agent will hear */
    if (!id_equal(t->node_id, node)) {
        throttle_log(&s->strange, loop_now_ms(s->loop), LOG_WARN,
                     "node %s: reports task %s of another node -> ignored", id_text(node).s,
                     id_text(*ret_task).s);
        return false;
    }
    if (!task_status_is_valid(u->status)) {
        throttle_log(&s->senseless, loop_now_ms(s->loop), LOG_WARN,
                     "node %s: invalid status for task %s -> ignored", id_text(node).s,
                     id_text(*ret_task).s);
        return false;
    }
    return u->status->state >= task_state(t) && u->status->state < TASK_STATE__ORPHANED &&
           !task_state_is_over(task_state(t));
}

static void cut_ports(TaskStatus *s)
{
    while (s->n_ports > STATUSES_PORTS_MAX)
        object_free(s->ports[--s->n_ports]);
}

/* An agent tells us that a task is failing before its disk has it. If it is killed in between, the
 * next one sees a task that was told to stop, or has ended well. An end that comes with a reason
 * (it went down with its host) is believed. */
static void keep_failure(const struct task *t, TaskStatus *status)
{
    bool is_clean_end =
        (status->state == TASK_STATE__SHUTDOWN || status->state == TASK_STATE__COMPLETE) &&
        status->error[0] == '\0';
    if (!is_clean_end || !task_is_failing(t))
        return;
    status->state = TASK_STATE__FAILED;
    field_set(&status->message, task_state_name(TASK_STATE__RUNNING)); /* as an agent says it */
    field_set(&status->error, t->error);
}

/* Into the one place where people look for what went wrong with a task. */
static void name_who_lagged(const struct statuses *s, struct id task, TaskStatus *status)
{
    bool has_room = status->state == TASK_STATE__SHUTDOWN && status->error[0] == '\0';
    const char *names = has_room && s->lagged != NULL ? s->lagged(s->arg, task) : NULL;
    if (names == NULL)
        return;
    CLEANUP(freep)
    char *error = xasprintf(
        "stopped before %s removed it from its load balancer; requests may have failed", names);
    field_set(&status->error, error);
}

static void wait_for_commit(struct flight *f, const struct wire_ops *wire, void *conn,
                            uint64_t call_id)
{
    struct waiting *w = xcalloc(1, sizeof(*w));
    w->wire = wire;
    w->conn = conn;
    w->call_id = call_id;
    list_add_tail(&f->calls, &w->link);
}

/* Moves what is news into the open change, or answers the call. */
static void take_report(struct statuses *s, const struct queued *q, const StatusReport *r)
{
    struct flight *f = NULL;
    if (s->open != NULL && change_bytes(s->open->change) + q->n > CHANGE_BYTES_GOOD)
        close_open(s);
    for (size_t i = 0; i < r->n_updates; i++) {
        struct id task;
        if (!is_news(s, q->node, r->updates[i], &task))
            continue;
        f = open_flight(s);
        cut_ports(r->updates[i]->status);
        keep_failure(store_task(s->store, task), r->updates[i]->status);
        name_who_lagged(s, task, r->updates[i]->status);
        change_report_task(f->change, task, q->node, r->updates[i]->status);
    }
    if (f == NULL)
        q->wire->reply(q->conn, q->call_id, NULL, 0); /* nothing of it is news */
    else
        wait_for_commit(f, q->wire, q->conn, q->call_id);
    if (f != NULL && change_bytes(f->change) > CHANGE_BYTES_GOOD)
        close_open(s);
}

/* Returns how many reports the call has. */
static size_t read_queued(struct statuses *s, const struct queued *q)
{
    struct err e = {0};
    StatusReport *r =
        message_unpack_within(&status_report__descriptor, STATUSES_FIELDS_MAX, q->n, q->bytes, &e);
    size_t n = r != NULL ? r->n_updates : 0;
    if (r == NULL) {
        (void)err_wrap(&e, "status report");
        q->wire->fail(q->conn, q->call_id, e.code, e.msg);
    } else if (n > STATUSES_OF_CALL_MAX) {
        q->wire->fail(q->conn, q->call_id, ERR_LIMIT, "too many statuses in one report");
    } else {
        take_report(s, q, r);
    }
    if (r != NULL)
        status_report__free_unpacked(r, NULL);
    return n;
}

/* What was read takes ten times the room of its bytes: while a change waits for its turn the calls
 * stay as they came. */
static void on_turn(struct defer *d)
{
    struct statuses *s = CONTAINER_OF(d, struct statuses, turn);
    size_t done = 0;
    while (done < STATUSES_TURN && !list_empty(&s->queue) && list_empty(&s->full)) {
        struct queued *q = LIST_FIRST(&s->queue, struct queued, link);
        list_remove(&q->link);
        s->queued_bytes -= q->n;
        if (q->conn != NULL) /* else the agent says it again elsewhere */
            done += 1 + read_queued(s, q);
        free(q);
    }
    if (!list_empty(&s->queue) && list_empty(&s->full))
        defer_call(&s->turn); /* else advance() does, when what waits is on its way */
}

void statuses_add(struct statuses *s, const struct wire_ops *wire, void *conn, struct id node,
                  uint64_t call_id, const uint8_t *p, size_t n)
{
    if (n > STATUSES_CALL_BYTES || s->queued_bytes + n > STATUSES_QUEUE_BYTES) {
        wire->fail(conn, call_id, ERR_LIMIT,
                   n > STATUSES_CALL_BYTES ? "the status report is larger than 512 KiB"
                                           : "too many statuses are waiting to be read");
        return;
    }
    struct queued *q = xmalloc(sizeof(*q) + n);
    *q = (struct queued){.wire = wire, .conn = conn, .node = node, .call_id = call_id, .n = n};
    if (n > 0)
        memcpy(q->bytes, p, n);
    s->queued_bytes += n;
    list_add_tail(&s->queue, &q->link);
    if (list_empty(&s->full))
        defer_call(&s->turn);
}

void statuses_commit(struct statuses *s, const struct wire_ops *wire, void *conn, uint64_t call_id,
                     Change *take)
{
    struct flight *f = flight_new(s, take);
    wait_for_commit(f, wire, conn, call_id);
    list_add_tail(&s->full, &f->link);
    advance(s);
}
