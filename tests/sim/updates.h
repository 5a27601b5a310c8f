/* updates.h - a run of managers whose load is services that are updated (`--fsm updates`):
 * updates.c makes it, updates_oracle.c judges what is done to tasks, updates_ending.c how updates
 * end. */
#ifndef TESTS_SIM_UPDATES_H
#define TESTS_SIM_UPDATES_H

#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/sim/sim.h"

#define UPDATES_REPLICAS_MAX 8
#define UPDATES_CELLS_MAX    32 /* slots, or nodes */
#define UPDATES_MS_NS        INT64_C(1000000)

/* A fact in the last states, a bit for each. A decision takes some entries to be committed, and
 * could not heed the faults that came meanwhile. */
typedef uint16_t lately;
enum { NOW = 1, BEFORE = 2, STATES = 16 };

struct sim_updates {
    struct sim *sim;
    bool quiet;   /* workers do nothing any more, no good task dies, and people only promote */
    bool is_over; /* nor do agents act */
    uint64_t people_every, workers_every, deaths_every; /* steps of the agents */

    /* What the oracle remembers, also when the store has forgotten it. */
    uint64_t index;           /* of the newest state that it has judged */
    uint64_t indices[STATES]; /* of that, and those before it */
    struct map proposed;      /* a change's time -> the index that its proposer had applied */
    uint64_t seen;            /* the lowest of these for the entry that is judged; 0: none */
    lately since;             /* the states from that one on */
    struct map services, cells, tasks, outages;
    struct map proven;       /* image -> the last `era` of its service in which it may come back */
    char why[SIM_WORDS_MAX]; /* of updates_unfinished() */
};

/* Sets sim->updates, and starts people, workers and agents. */
void updates_begin(struct sim *sim);
/* In the quiet: runs until every update has ended, and what is good serves. */
void updates_finish(struct sim *sim);
/* Do its tasks run, and go on running, unless a fault ends them? */
bool updates_is_good(const TaskSpec *spec);

/* A manager that has applied up to `index` proposes `c`; the next entry holds `c`; a manager has
 * applied the entry at `index`. */
void updates_proposed(struct sim_updates *u, const Change *c, uint64_t index);
void updates_carried(struct sim_updates *u, const Change *c);
void updates_look(struct sim_updates *u, const struct store *s, uint64_t index);
/* What is still to be done, by the leader's store; NULL: nothing. */
const char *updates_unfinished(struct sim_updates *u);

/* ---- between the oracle's files ---- */

static inline void note(lately *fact, bool now)
{
    *fact = (lately)(*fact << 1 | now);
}

/* In one, and in each of the states from that which the entry's proposers saw to the present. */
static inline bool ever(const struct sim_updates *u, lately fact)
{
    return (fact & u->since) != 0;
}

static inline bool always(const struct sim_updates *u, lately fact)
{
    return (fact & u->since) == u->since;
}

struct service_book {
    Service *before;          /* as it was in the last state */
    uint64_t generation;      /* of that */
    uint64_t update;          /* counts its statuses that began */
    uint64_t attempt;         /* and those that began or were resumed */
    uint64_t era;             /* counts those that completed, */
    uint64_t completed_at;    /* the last at this index */
    int64_t replicas[STATES]; /* now, and in the states before */
    lately is_whole;          /* each cell has the present spec alone, and serves or is given up */
    lately is_flawless;       /* each serves, and nothing has failed */
    lately has_failed_too_often, may_have_failed_too_often;
    uint64_t most_serving;       /* cells with the present spec, in this update */
    int64_t progress_ns[STATES]; /* when they became so many, while they are; else 0 */
    int64_t newest_ns[STATES];   /* since when the newest task that this update made serves */
    int64_t watched_ns;          /* the longest that a task of the present spec has served */
};

/* What people have asked of the update or rollback that `o` is in. */
const UpdateConfig *updates_config(const Service *o);
/* The longest that a leader may believe to have passed since a time in the store. */
int64_t updates_since_ns(const struct sim_updates *u, int64_t at_ns);
bool updates_is_proven(const struct sim_updates *u, const struct service_book *b,
                       const TaskSpec *spec);
void updates_prove(struct sim_updates *u, const struct service_book *b, const TaskSpec *spec);
/* The status was b->before's and is svc's: is what it says true? */
void updates_judge_status(struct sim_updates *u, struct service_book *b, const struct service *svc);
/* outages_oracle.c: judges what was done to the service's tasks because of their nodes. */
void outages_look(struct sim_updates *u, const struct store *s, const struct service *svc);
/* Ends the run. */
void updates_harm(const struct sim_updates *u, const struct service *svc, const char *fmt, ...)
    __attribute__((format(printf, 3, 4), noreturn));

#endif
