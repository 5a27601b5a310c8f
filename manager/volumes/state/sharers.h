/* sharers.h - the services of a Compose project that must run on one node.
 *
 * Two services share data if they mount the same local volume, or host directories of which one
 * contains the other and one is written. Sharing is transitive, and a service shares with its own
 * replicas. A volume's claims keep its users together (scheduler/homes.h), and so do a directory's
 * once it has data (host_data.h). This file decides by the specs, so it also knows the services
 * that have no task yet. Pure. */
#ifndef MANAGER_VOLUMES_STATE_SHARERS_H
#define MANAGER_VOLUMES_STATE_SHARERS_H

#include "manager/rules/foreseen.h"
#include "manager/store/store.h"

/* A volume or a host directory that would be another one on each node. */
struct shared_source {
    char *name; /* of its record */
    const Mount *mount;
    bool is_directory; /* the swarm cannot move it */
};

struct shared_sources {
    struct shared_source *v;
    size_t n;
};

/* Of `task`, which is a version of the service `spec`. None for a service that is global, not
 * pinned, or not of a project. */
struct shared_sources shared_sources_of(const struct store *s, const ServiceSpec *spec,
                                        const TaskSpec *task);
void shared_sources_done(struct shared_sources *sources);

struct sharers {
    const ServiceSpec **v; /* v[0] is the service that was asked about */
    size_t n;
    char *source;    /* the first that v[0] shares with a replica or a service; NULL: none */
    char *directory; /* the same among host directories */
};

/* Among the services of the same stack, as they are in the store. */
struct sharers sharers_of(const struct store *s, const ServiceSpec *spec);
/* The same after `n` changes. */
struct sharers sharers_as_planned(const struct store *s, const ServiceSpec *spec,
                                  const struct foreseen *planned, size_t n);
void sharers_done(struct sharers *g);

/* Does the node meet the constraints and platforms of all of them? */
bool sharers_accept(const struct sharers *g, const struct node *n);
/* The same, and it is neither lost nor drained. `n` may be NULL. */
bool sharers_can_stay(const struct sharers *g, const struct node *n);
/* The node on which their tasks gather; none: no task is on a node where all can stay. */
struct id sharers_node(const struct store *s, const struct sharers *g);

/* Cheap: false if the service shares no host directory, as most do. */
bool sharers_may_have_directory(const ServiceSpec *spec);
/* Should the task leave its node, because a directory that it shares is in use on another? */
bool task_is_apart_from_sharers(const struct store *s, const struct task *t);

#endif
