/* volumes.h - a run of managers whose load is services with local volumes (`--fsm volumes`):
 * volumes.c makes it, volumes_oracle.c judges it. */
#ifndef TESTS_SIM_VOLUMES_H
#define TESTS_SIM_VOLUMES_H

#include "tests/lib/volume_hosts.h"
#include "tests/sim/sim.h"

struct volumes;

struct sim_volumes {
    struct sim *sim;
    bool quiet; /* nothing fails any more, and people only do what waiting tasks ask for */
    bool is_over;
    uint64_t people_every, workers_every, faults_every; /* steps of the agents */
    struct volume_hosts hosts;
    uint64_t agents_index; /* of the newest state that agents have acted on */
    struct map ended;      /* task id -> its last state, for containers that will not run again */

    /* What the oracle remembers. */
    uint64_t index; /* of the newest state that it has judged */
    struct map slots;
    struct map asked;  /* names of volumes that a person has released */
    struct map chosen; /* and those for which a person has chosen a copy */
    uint64_t starts, moves;
    char why[SIM_WORDS_MAX];
};

/* Sets sim->volumes, and starts people, workers and agents. */
void sim_volumes_begin(struct sim *sim);
/* In the quiet: runs until every slot runs and no move is left. */
void sim_volumes_finish(struct sim *sim);

/* The leader's module sends orders; `session` numbers that leadership. */
void sim_volumes_order(struct sim_volumes *v, uint64_t session, struct id node, uint16_t method,
                       const void *p, size_t n);

/* A manager has applied the entry at `index`. */
void sim_volumes_look(struct sim_volumes *v, const struct store *s, uint64_t index);
/* The task's container has just started on the host; every container has written. */
void sim_volumes_judge_start(struct sim_volumes *v, const struct store *s, const struct task *t,
                             struct volume_host *h);
/* The superseded copy is about to be pruned. */
void sim_volumes_judge_prune(struct sim_volumes *v, const struct host_volume *old);
void sim_volumes_note_writes(struct sim_volumes *v);
/* What is still to be done, by the leader's store; NULL: nothing. */
const char *sim_volumes_unfinished(struct sim_volumes *v);

#endif
