/* broker.h - what sources and subscriptions need of the broker. Inside this folder only. */
#ifndef MANAGER_LOGBROKER_BROKER_H
#define MANAGER_LOGBROKER_BROKER_H

#include "common/list.h"
#include "common/map.h"
#include "common/net/throttle.h"
#include "manager/logbroker/logbroker.h"
#include "manager/store/store.h"

struct source;

struct logbroker {
    struct loop *loop;
    struct store *store;
    const struct logbroker_ops *ops;
    void *arg;
    struct store_watcher watcher;
    struct list subscriptions;
    size_t n_subscriptions;
    struct map streams;   /* number on the wire -> struct source, while READING */
    uint64_t next_stream; /* begins anywhere: an agent may remember those of the leader before */
    size_t held_bytes;    /* of lines that wait, over all subscriptions */
    struct throttle unreadable, unasked; /* lines of ours that agents cause */
};

/* How people know a node: its hostname, or its id. Good until the next change of the store. */
const char *broker_node_name(const struct logbroker *b, struct id node, struct id_text *buf);
int broker_send(struct logbroker *b, struct id node, uint16_t method,
                const struct ProtobufCMessage *m);
void broker_send_stop(struct logbroker *b, struct id node, uint64_t stream);
uint64_t broker_next_stream(struct logbroker *b); /* a new number */
/* What comes under s->stream goes to this source, until broker_close_stream(). */
void broker_open_stream(struct logbroker *b, struct source *s);
void broker_close_stream(struct logbroker *b, struct source *s);

#endif
