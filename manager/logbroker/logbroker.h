/* logbroker.h - brings the logs of services and tasks, wherever they run, to the API's clients.
 *
 *     client ── subscribe ─► broker ──LOGS_START──► agent     one per task: a source
 *            ◄── on_line ──         ◄──LOGS_DATA───           within its credit
 *                           broker ──LOGS_CREDIT─► agent      as lines are taken
 *            unsubscribe ─►         ──LOGS_STOP───►
 *
 * Each task that has a log is a source of its own, with its own number on the wire: so each can be
 * resumed exactly after its last line, and one that cannot be read holds up nobody but itself.
 *
 * Not following, lines come in the order of their times over all sources, as far as that can be
 * known with LOG_WINDOW_LINES in memory; in a search, always. Following, they come as they arrive;
 * tasks that the services get later join by themselves, and a node that was away is resumed after
 * the last line it sent.
 *
 * A worker is believed only about tasks it runs, for sources it was asked for, within its credit.
 * Lines are never kept beyond their delivery: how much can wait is bounded by the credit.
 *
 * Lives on the leader only, on the core loop. Reads the store, changes nothing in it. */
#ifndef MANAGER_LOGBROKER_LOGBROKER_H
#define MANAGER_LOGBROKER_LOGBROKER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/id.h"

#define LOG_SUBSCRIPTIONS_MAX 1024
#define LOG_QUERY_IDS_MAX     1024 /* services and tasks named by one query */
#define LOG_SOURCES_MAX       1024 /* tasks read at once by one subscription */
#define LOG_WINDOW_LINES      4096 /* looked at to put lines in order */
#define LOG_SILENCE_MS        5000 /* a source that is not followed must say something or end */
/* A subscription's sources share this credit: messages that an agent may send unasked. */
#define LOG_CREDIT_SHARED 1024
#define LOG_CREDIT_MAX    32 /* of one source: 2 MiB wait for a client that does not read */
#define LOG_CREDIT_MIN    1
/* Bytes of lines that wait: of one subscription, and of all. */
#define LOG_HELD_BYTES_MAX (96u << 20)
#define LOG_ALL_BYTES_MAX  (256u << 20)

struct log_subscription;
struct logbroker;
struct loop;
struct store;

struct logbroker_ops {
    /* Sends a note to a node's agent: 0, ERR_UNAVAILABLE if it has no session, ERR_LIMIT if too
     * much waits to be sent to it. */
    int (*send_note)(void *arg, struct id node, uint16_t method, const void *p, size_t n);
};

/* Borrows `loop`, `store` and `ops`, which must outlive it. Cannot fail. */
struct logbroker *logbroker_new(struct loop *loop, struct store *store,
                                const struct logbroker_ops *ops, void *arg);
/* At once; NULL is fine. Every subscription gets on_end() with an error from inside this call, and
 * agents are told nothing: their sessions end with the leader. Not from inside a callback of ours.
 */
void logbroker_free(struct logbroker *b);

/* LOGS_DATA of a node; other methods are ignored. */
void logbroker_on_note(struct logbroker *b, struct id node, uint16_t method, const uint8_t *p,
                       size_t n);
/* The node's session began or ended. May be called from inside a store callback. */
void logbroker_on_session(struct logbroker *b, struct id node, bool up);

struct log_query {
    const struct id *services; /* all tasks of these, ended ones that left a log included */
    size_t n_services;
    const struct id *tasks;
    size_t n_tasks;
    bool follow;
    bool want_stdout, want_stderr;
    bool health_checks; /* their results instead of the two streams: LogsStart in node.proto */
    int64_t since_ns, until_ns; /* 0: no bound */
    int64_t tail;               /* of each task its last so many lines; -1: all */
    /* Also the logs that the nodes have kept, of tasks that the store may have forgotten. Those of
     * one node are one more source. `tail` then counts the lines within the times and with `text`.
     */
    bool is_search;
    const char *text; /* nodes may leave out lines without it, and old ones do not; NULL: none */
};

/* What it points to is borrowed for the call of on_line(). */
struct log_line {
    struct id task, node, service;
    uint64_t slot; /* 0: of a global service */
    int64_t at_ns;
    bool is_stderr;
    const uint8_t *data; /* with its newline, if it has one */
    size_t len;
    const char *details; /* its attributes, "key=value,key=value"; "": none */
};

/* All come from the loop, never from inside a call of ours (but on_end from logbroker_free()).
 * None but that comes while the subscription is paused. */
struct log_sink_ops {
    void (*on_line)(void *arg, const struct log_line *line);
    /* Lines are missing, and why: of one task, or (task is none) of all tasks on this node. The
     * others go on. Of a node that is away it is said once until it is back.
     * `code` is ERR_NOT_FOUND if the log no longer exists, or may never have: the kept logs of a
     * node that does not answer. */
    void (*on_source_error)(void *arg, struct id node, struct id task, int code, const char *why);
    /* The last callback: the subscription no longer exists. NULL: all was sent. */
    void (*on_end)(void *arg, const char *error);
};

/* Starts reading. Copies `query`, borrows `sink`. NULL if it cannot be: ERR_NOT_FOUND (a service or
 * task), ERR_INVALID (neither stdout nor stderr, no task), ERR_LIMIT.
 *
 * Not following, it ends when every source has ended. Following, when everything it names has ended
 * or was removed. */
struct log_subscription *logbroker_subscribe(struct logbroker *b, const struct log_query *query,
                                             const struct log_sink_ops *sink, void *arg,
                                             struct err *e);
/* The client takes nothing more for now: lines wait, agents run out of credit and stop. */
void logbroker_pause(struct log_subscription *s);
void logbroker_resume(struct log_subscription *s);
/* Ends it without on_end(). Also from inside its callbacks, but not after on_end(). */
void logbroker_unsubscribe(struct log_subscription *s);

size_t logbroker_subscriptions(const struct logbroker *b);

#endif
