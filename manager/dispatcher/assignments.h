/* assignments.h - what one node must run, as its agent has been told, and the next message to it.
 *
 * The store says what the node should have; `struct assignments` remembers what was sent. Events
 * only mark tasks; when there is room on the wire one message brings the agent up to date: all of
 * it at the start of a session, in as many parts as it takes (`full`, `more`), afterwards the
 * difference. A slow agent gets fewer, larger differences, never a queue of them.
 *
 * A task that runs and shall stop is told so when the others on its networks are no longer led to
 * it: may_stop() knows.
 *
 * Ended tasks stay in the set, as things to keep still about, until the store forgets them: then
 * they are `removed`, and the agent lets go of their containers and logs. */
#ifndef MANAGER_DISPATCHER_ASSIGNMENTS_H
#define MANAGER_DISPATCHER_ASSIGNMENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "common/map.h"
#include "manager/dispatcher/id_table.h"

#define ASSIGNMENTS_TASKS_MAX 512 /* in one message; the rest follows in the next */
/* In a full one to an agent that takes no parts, which says of all it does not name that they are
 * nobody's: about 1 MiB. */
#define ASSIGNMENTS_FULL_MAX   16384
#define ASSIGNMENTS_SPEC_BYTES (1024 * 1024)

struct store;

struct assignments {
    struct id node;
    bool takes_more;
    bool (*may_stop)(void *arg, struct id task); /* dispatcher.h; NULL: always */
    void *may_stop_arg;
    struct id_table sent;    /* task id -> desired state + 1, as the agent knows it */
    struct map specs;        /* (service id, spec version) sent since the last removal */
    struct id_table dirty;   /* task ids to look at again */
    struct id_table renewed; /* of those: to be sent, whatever is desired */
    struct id_table unsent;  /* of the full set under way */
    uint64_t sequence;
    enum { ASSIGNMENTS_NEW, ASSIGNMENTS_FILLING, ASSIGNMENTS_DIFFERENCES } phase;
};

/* `takes_more`: what the agent said in SESSION. may_stop is the caller's to set. */
void assignments_init(struct assignments *a, struct id node, bool takes_more);
void assignments_done(struct assignments *a);

/* This task of the node was created, changed or removed. */
void assignments_mark(struct assignments *a, struct id task);
/* The same, and its spec has other secrets or configs now (store/change/renewal.h). */
void assignments_mark_renewed(struct assignments *a, struct id task);
bool assignments_pending(const struct assignments *a);

/* The next message (packed Assignments; the caller's to free), or NULL if there is nothing to say.
 */
uint8_t *assignments_next(struct assignments *a, const struct store *store, size_t *ret_len);

#endif
