/* subscription.h - one client's subscription: its sources, and its turns. Inside this folder only.
 */
#ifndef MANAGER_LOGBROKER_SUBSCRIPTION_H
#define MANAGER_LOGBROKER_SUBSCRIPTION_H

#include "common/map.h"
#include "manager/logbroker/source.h"

struct store_event;

struct log_subscription {
    struct logbroker *broker;
    struct list link; /* of the broker */
    const struct log_sink_ops *sink;
    void *arg;
    struct log_query query; /* its own copy */

    struct list sources[SOURCE_STATES];
    size_t n_sources[SOURCE_STATES];
    struct map by_task; /* task id -> struct source, ended ones included; not kept logs */
    uint64_t made;      /* sources so far */

    struct merge order; /* sources that have lines */
    uint64_t arrived;   /* messages so far: the key of order when following */
    size_t n_silent;    /* sources that may still send and have no line here */
    size_t n_lines;     /* waiting, over all sources */
    size_t n_bytes;
    struct list owing;

    struct list troubles; /* to be told with on_source_error() */
    struct map away;      /* node id: it was said that this node is away */
    bool full_told;

    struct defer turn;
    struct timer retry; /* a wire was full */
    bool paused, in_turn, gone;
    bool has_removed; /* a source has ended, and its task's record is gone */
};

/* See logbroker_subscribe(). The broker links it. */
struct log_subscription *subscription_new(struct logbroker *b, const struct log_query *query,
                                          const struct log_sink_ops *sink, void *arg,
                                          struct err *e);
/* Calls on_end() with `error`, at once, and frees it. */
void subscription_end(struct log_subscription *s, const char *error);
void subscription_free(struct log_subscription *s);

/* Something changed: a turn follows, from the loop. */
void subscription_wake(struct log_subscription *s);
/* Lines of the source (all of the node, if task is none) are missing. */
void subscription_trouble(struct log_subscription *s, struct id node, struct id task, int code,
                          const char *why);
/* The same, said once until the node is back. */
void subscription_node_away(struct log_subscription *s, struct id node, const char *why);

/* Whether the query names this service. */
bool subscription_names(const struct log_subscription *s, struct id service);

void subscription_on_task(struct log_subscription *s, const struct store_event *ev);
void subscription_on_node_removed(struct log_subscription *s, struct id node);
void subscription_on_session(struct log_subscription *s, struct id node, bool up);
void subscription_rescan(struct log_subscription *s);

#endif
