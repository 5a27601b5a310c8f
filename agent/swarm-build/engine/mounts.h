/* mounts.h - the mounts of one RUN: its cache directories, secrets, agents and copies. */
#ifndef AGENT_SWARM_BUILD_ENGINE_MOUNTS_H
#define AGENT_SWARM_BUILD_ENGINE_MOUNTS_H

#include "agent/swarm-build/engine/step.h"

struct mount {
    struct cache_record *record; /* of a cache mount */
    bool owns_record;            /* else an earlier mount of the step has the same */
    BuildMount *of_layers;       /* in the request, if its layers are still to be added */
};

struct mounts {
    struct step *step;
    struct mount *v;
    size_t next;
    bool has_asked;    /* for the next one */
    json_t *env;       /* variables that mounts add */
    BuildRun *request; /* has the mounts that are prepared */
    struct operation op;
};

/* It takes all cache directories or none, so that two steps never wait for each other. */
bool mounts_are_available(const struct step *s);
int mounts_open(struct mounts *m, struct step *s, struct err *e);
/* Returns 1 when all are prepared, 0 if it has to wait, or an error. */
int mounts_advance(struct mounts *m, struct err *e);
/* After operation_enter(): adds the directories of layers to the request, the root's too. */
int mounts_add_layers(struct mounts *m, struct err *e);
void mounts_done(struct mounts *m);

#endif
