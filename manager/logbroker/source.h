/* source.h - one task's log as its agent reads it for one subscription.
 *
 *              LOGS_START sent            end, error, silence; no session (not following)
 *     FRESH ────────────────────► READING ───────────────────────────────────► ENDED
 *       ▲ │  no session (following)  │                                           ▲
 *       │ └─────────► LOST ◄─────────┘                                           │
 *       └──────────────┘ └───────────────────────────────────────────────────────┘
 *        session is back                    task or node was removed
 *
 * In a search each node has one more source, without a task: the logs that it has kept of the
 * services' other tasks. It is never LOST.
 *
 * A source keeps what its agent sent until the subscription takes it, line by line. It never calls
 * the client: what is to be said is noted, and subscription.c says it. */
#ifndef MANAGER_LOGBROKER_SOURCE_H
#define MANAGER_LOGBROKER_SOURCE_H

#include "common/list.h"
#include "common/loop.h"
#include "manager/logbroker/logbroker.h"
#include "manager/logbroker/merge.h"
#include "proto/node.pb-c.h"

struct task;

enum source_state { SOURCE_FRESH, SOURCE_LOST, SOURCE_READING, SOURCE_ENDED };
#define SOURCE_STATES 4

struct source {
    struct log_subscription *sub;
    struct list link; /* of the subscription, by state */
    enum source_state state;
    struct id task, node, service;
    uint64_t slot;
    bool removed; /* the task's record is gone: its last words are waited for, not long */
    bool is_gone; /* its node has no log of the task */
    bool has_answered;

    uint64_t stream;       /* its number on the wire, a new one with each LOGS_START; 0: none */
    uint32_t credit;       /* messages the agent may still send */
    uint32_t owed;         /* messages taken, for which it has not got new credit */
    struct list owing;     /* of the subscription, while owed > 0 */
    bool has_line;         /* ever received one: */
    int64_t last_ns;       /* the latest time of its lines */
    struct timer silence;  /* runs while the agent must say something */
    struct list messages;  /* received, oldest first; each has a line left */
    struct merge_entry at; /* in the subscription's order, while there are messages */
};

/* Makes it FRESH and part of the subscription. */
struct source *source_new(struct log_subscription *sub, const struct task *t);
struct source *source_new_kept(struct log_subscription *sub, struct id node);
void source_free(struct source *s); /* what is not yet taken is dropped; sends nothing */

/* Sends LOGS_START; becomes READING, LOST or ENDED, or stays FRESH if the wire is full (false). */
bool source_start(struct source *s);
/* Takes what the agent sent (unpacked, `bytes` long), or ends with an error if it may not be. */
void source_data(struct source *s, LogsData *take, size_t bytes);
/* The node has no session (any more). */
void source_lose(struct source *s, const char *why);
void source_return(struct source *s); /* it has one again: LOST becomes FRESH */
/* No more lines will come; those that are here are still passed on. `why` NULL: not an error.
 * Tells the agent, unless it said the end itself. */
void source_end(struct source *s, const char *why, bool tell_agent);
/* The task's record was removed. */
void source_task_removed(struct source *s);

/* The oldest line that waits. The pointers are good until source_took(). */
bool source_line(const struct source *s, struct log_line *ret);
void source_took(struct source *s); /* that line was passed on */
/* Sends the credit that is owed, if it is time. False: the wire is full. */
bool source_give_credit(struct source *s);

#endif
