/* rig.h - what tests of manager/logbroker share: a store by hand, agents that are a record of what
 * they were sent, and a client that writes down what it is told. */
#ifndef TESTS_UNIT_MANAGER_LOGBROKER_RIG_H
#define TESTS_UNIT_MANAGER_LOGBROKER_RIG_H

#include <stdio.h>

#include "common/buf.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/logbroker/logbroker.h"
#include "manager/logbroker/subscription.h"
#include "proto/node.pb-c.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

#define S INT64_C(1000000000)

/* What was sent to agents: of each task the last LOGS_START, and of each start what followed. */
struct sent {
    struct id node, task;
    uint64_t stream;
    uint32_t credit, given;
    int64_t since, tail;
    bool follow, want_stdout, want_stderr, stopped;
};

static struct given *g;
static struct logbroker *b;
static struct sent sent[8192];
static size_t n_sent;
static size_t stops_of_unknown;
static struct id nodes[4], tasks[8];
static bool up[4];    /* has a session */
static int full_wire; /* so many notes are refused */
static struct buf told;
static bool ended, many_end;
static size_t n_lines;
static struct log_subscription *sub;
static int act_on_line; /* 'p' pause, 'u' unsubscribe from inside on_line */

static inline struct sent *sent_by_stream(uint64_t stream)
{
    for (size_t i = 0; i < n_sent; i++)
        if (sent[i].stream == stream)
            return &sent[i];
    return NULL;
}

static inline int send_note(void *arg, struct id node, uint16_t method, const void *p, size_t n)
{
    (void)arg;
    for (int i = 0; i < 4; i++)
        if (id_equal(nodes[i], node) && !up[i])
            return ERR_UNAVAILABLE;
    if (full_wire > 0) {
        full_wire--;
        return ERR_LIMIT;
    }
    if (method == METHOD__LOGS_START) {
        LogsStart *m = logs_start__unpack(NULL, n, p);
        ck_assert_ptr_nonnull(m);
        ck_assert(m->n_task_ids == 1 || (m->n_task_ids == 0 && m->search != NULL));
        ck_assert_uint_lt(n_sent, ARRAY_SIZE(sent));
        sent[n_sent++] =
            (struct sent){.node = node,
                          .task = m->n_task_ids > 0 ? field_id(m->task_ids[0]) : (struct id){{0}},
                          .stream = m->source,
                          .credit = m->credit,
                          .since = m->since_ns,
                          .tail = m->tail,
                          .follow = m->follow,
                          .want_stdout = m->stdout,
                          .want_stderr = m->stderr};
        logs_start__free_unpacked(m, NULL);
    } else if (method == METHOD__LOGS_STOP) {
        LogsStop *m = logs_stop__unpack(NULL, n, p);
        struct sent *s = sent_by_stream(m->source);
        if (s != NULL)
            s->stopped = true;
        else
            stops_of_unknown++;
        logs_stop__free_unpacked(m, NULL);
    } else {
        ck_assert_uint_eq(method, METHOD__LOGS_CREDIT);
        LogsCredit *m = logs_credit__unpack(NULL, n, p);
        sent_by_stream(m->source)->given += m->credit;
        logs_credit__free_unpacked(m, NULL);
    }
    return 0;
}

static const struct logbroker_ops ops = {.send_note = send_note};

static inline int index_of(const struct id *ids, size_t n, struct id id)
{
    for (size_t i = 0; i < n; i++)
        if (id_equal(ids[i], id))
            return (int)i;
    return -1;
}

static inline void on_line(void *arg, const struct log_line *l)
{
    (void)arg;
    n_lines++;
    if (n_lines <= 200)
        buf_addf(&told, "%.*s ", (int)l->len, (const char *)l->data);
    if (act_on_line == 'p')
        logbroker_pause(sub);
    if (act_on_line == 'u')
        logbroker_unsubscribe(sub);
}

/* "!b" a whole node, "!b/2" the task tasks[2] on it. */
static inline void on_source_error(void *arg, struct id node, struct id task, int code,
                                   const char *why)
{
    (void)code;
    (void)arg;
    ck_assert(why[0] != '\0');
    int n = index_of(nodes, 4, node);
    if (id_is_none(task))
        buf_addf(&told, "!%c ", 'a' + n);
    else
        buf_addf(&told, "!%c/%d ", 'a' + n, index_of(tasks, 8, task));
}

static inline void on_end(void *arg, const char *error)
{
    (void)arg;
    ck_assert(many_end || !ended);
    ended = true;
    sub = NULL;
    buf_addf(&told, "end%s%s", error != NULL ? ": " : "", error != NULL ? error : "");
}

static const struct log_sink_ops sink = {on_line, on_source_error, on_end};

/* Workers a, b, c with one task each of the service web, slots 1 to 3. */
static inline void begin(void)
{
    n_sent = n_lines = stops_of_unknown = 0;
    ended = many_end = false;
    full_wire = act_on_line = 0;
    g = given_new();
    given_service(g, "web", 3);
    for (int i = 0; i < 3; i++) {
        char name[2] = {(char)('a' + i), '\0'};
        nodes[i] = given_node(g, name);
        up[i] = true;
        tasks[i] = given_task(g, "web", (uint64_t)i + 1, TASK_STATE__ASSIGNED, name);
        given_report(g, tasks[i], TASK_STATE__RUNNING);
    }
    b = logbroker_new(g->loop, g->store, &ops, NULL);
}

static inline void end(void)
{
    logbroker_free(b);
    given_free(g);
    buf_done(&told);
}

static inline struct log_subscription *subscribe(bool follow)
{
    struct id web = the_service(g, "web")->id;
    struct log_query q = {.services = &web,
                          .n_services = 1,
                          .follow = follow,
                          .want_stdout = true,
                          .want_stderr = true,
                          .tail = -1};
    struct err e;
    sub = logbroker_subscribe(b, &q, &sink, NULL, &e);
    ck_assert_ptr_nonnull(sub);
    given_settle(g);
    return sub;
}

static inline struct sent *last_start(int task)
{
    for (size_t i = n_sent; i-- > 0;)
        if (id_equal(sent[i].task, tasks[task]))
            return &sent[i];
    ck_abort_msg("task %d was never asked for", task);
    return NULL;
}

/* One message as `node` sends it: a line for each of `times` (in seconds), whose text is the task's
 * letter and the time. */
static inline void raw_says(int node, int task, uint64_t stream, const char *times, bool last,
                            const char *error)
{
    LogLine lines[128], *list[128];
    char text[128][16];
    LogsData m = LOGS_DATA__INIT;
    m.source = stream;
    m.lines = list;
    m.end = last;
    m.error = (char *)error;
    for (const char *t = times; *t != '\0'; t++) {
        LogLine *l = list[m.n_lines] = &lines[m.n_lines];
        log_line__init(l);
        l->task_id = (ProtobufCBinaryData){ID_BYTES, tasks[task].b};
        l->at_ns = (*t - '0') * S;
        int len = snprintf(text[m.n_lines], 16, "%c%c", 'a' + task, *t);
        l->data = (ProtobufCBinaryData){(size_t)len, (uint8_t *)text[m.n_lines]};
        m.n_lines++;
    }
    uint8_t out[8192];
    ck_assert_uint_lt(logs_data__get_packed_size(&m), sizeof(out));
    size_t n = logs_data__pack(&m, out);
    logbroker_on_note(b, nodes[node], METHOD__LOGS_DATA, out, n);
    given_settle(g);
}

static inline void says(int task, const char *times)
{
    raw_says(task, task, last_start(task)->stream, times, false, "");
}

static inline void ends(int task)
{
    raw_says(task, task, last_start(task)->stream, "", true, "");
}

static inline void then_told(const char *expected)
{
    ck_assert_str_eq(buf_str(&told), expected);
}

static inline void session(int node, bool is_up)
{
    up[node] = is_up;
    logbroker_on_session(b, nodes[node], is_up);
    given_settle(g);
}

#endif
