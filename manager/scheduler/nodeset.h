/* nodeset.h - the scheduler's view of the nodes: what is free on each, and what runs there.
 *
 * A view is a function of the store: nodeset_refresh() computes it from the node and its tasks, and
 * does so again for nodes that were marked. Between two refreshes nodeset_place() keeps it right
 * for what is being decided. */
#ifndef MANAGER_SCHEDULER_NODESET_H
#define MANAGER_SCHEDULER_NODESET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/map.h"
#include "manager/store/objects/objects.h"

struct store;

/* So many failures of a service on a node within the time make it the last choice. */
#define NODE_FAILURES_MAX       5
#define NODE_FAILURES_WINDOW_NS (INT64_C(300) * 1000000000)

/* What of one service, made from one spec, is on a node. */
struct on_node {
    struct id service_id;
    uint64_t spec_version;
    uint32_t wanted; /* desired <= COMPLETE and not over */
    uint32_t failures;
    uint32_t paired; /* not in `wanted`: their held successors on this node are */
};

struct host_port {
    uint16_t port;
    uint8_t protocol;
};

/* A generic resource that a node has. */
struct free_generic {
    char *kind;
    int64_t count;
};

struct node_view {
    struct id id;
    const struct nodeset *set;
    const Node *o; /* good until the next apply; set by nodeset_refresh() */
    bool dirty;
    int64_t free_nano_cpus, free_memory_bytes; /* may be below 0 if the node shrank */
    uint32_t wanted;                           /* tasks in all */
    struct on_node *on_node;                   /* sorted by service, then version */
    size_t n_on_node, cap_on_node;
    struct host_port *ports;
    size_t n_ports, cap_ports;
    struct free_generic *generic;
    size_t n_generic;
};

struct nodeset {
    const struct store *store;
    struct node_view **views; /* by id */
    size_t n;
    bool members_dirty; /* a node came or went */
    struct map by_id;
    char *(*port_user)(void *arg, struct id node, const PortConfig *port); /* NULL: nobody knows */
    void *port_user_arg;
};

void nodeset_init(struct nodeset *set, const struct store *store);
void nodeset_done(struct nodeset *set);

/* The node, or a task on it, has changed. */
void nodeset_mark(struct nodeset *set, struct id node_id);
void nodeset_mark_all(struct nodeset *set);
/* Brings all that was marked up to date. */
void nodeset_refresh(struct nodeset *set, int64_t now_ns);

struct node_view *nodeset_find(const struct nodeset *set, struct id node_id); /* NULL: none */

/* A task made from `spec` goes to the node. */
void nodeset_place(struct node_view *v, const struct spec_version *spec);
/* The same for one whose resources are held already. */
void nodeset_count(struct node_view *v, const struct spec_version *spec);
/* One that is there is thought away, until the next refresh. */
void nodeset_unplace(struct node_view *v, const struct spec_version *spec);

/* The parts of those: a task's count; its reservations and host ports; its host ports alone. */
void nodeset_uncount(struct node_view *v, const struct spec_version *spec);
/* A predecessor that was uncounted for a held successor on the same node still counts for its own
 * spec version: it stays if the update is given up. */
void nodeset_count_paired(struct node_view *v, const struct spec_version *spec);
void nodeset_hold(struct node_view *v, const TaskSpec *spec);
void nodeset_release(struct node_view *v, const TaskSpec *spec);
void nodeset_hold_ports(struct node_view *v, const TaskSpec *spec);
void nodeset_release_ports(struct node_view *v, const TaskSpec *spec);
/* Two tasks that are held there never run together: only the larger reservation counts. */
void nodeset_share(struct node_view *v, const TaskSpec *a, const TaskSpec *b);

const char *node_view_name(const struct node_view *v); /* for people */

/* Tasks of the service on the node: of all its specs (version 0) or of one. */
uint32_t node_view_wanted(const struct node_view *v, struct id service_id, uint64_t version);
/* 0 of a kind that it does not have; below 0 if it has fewer than it had. */
int64_t node_view_free_generic(const struct node_view *v, const char *kind);
bool node_view_fails(const struct node_view *v, const struct spec_version *spec);
bool node_view_has_port(const struct node_view *v, const PortConfig *port); /* a task has it */
/* So has a program of the node: see scheduler_ask_ports(). */
char *node_view_port_user(const struct node_view *v, const PortConfig *port);

#endif
