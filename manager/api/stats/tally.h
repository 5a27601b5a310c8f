/* tally.h - sums up the nodes' reports for one query of GET /swarm.v1/stats, and writes the
 * response. Its memory grows with the nodes and the services, but not with the tasks. Pure. */
#ifndef MANAGER_API_STATS_TALLY_H
#define MANAGER_API_STATS_TALLY_H

#include "manager/store/store.h"
#include "proto/stats.pb-c.h"

#define STATS_ERRORS_MAX 100

struct stats_query {
    bool has_all_services;
    struct id *services; /* otherwise these, in the order of their ids */
    size_t n_services;
    struct id node, task; /* none: any */
    bool shows_hosts, sorts_by_memory;
    size_t limit; /* of each list */
};

struct stats_tally;

/* Borrows both. */
struct stats_tally *stats_tally_new(const struct store *s, const struct stats_query *query);
void stats_tally_free(struct stats_tally *t); /* NULL is fine */

/* Once for each node. Only the node's own tasks count. */
void stats_tally_add(struct stats_tally *t, struct id node, const StatsReport *report);
void stats_tally_add_error(struct stats_tally *t, struct id node, const char *message);

/* The caller frees it. */
char *stats_tally_json(struct stats_tally *t, int64_t now_ns);

#endif
