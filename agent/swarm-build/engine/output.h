/* output.h - the stdout and stderr of one RUN: two FIFOs, read into the front end. */
#ifndef AGENT_SWARM_BUILD_ENGINE_OUTPUT_H
#define AGENT_SWARM_BUILD_ENGINE_OUTPUT_H

#include "agent/swarm-build/engine/operation.h"

struct output {
    struct operation op; /* busy until both have ended */
    char *paths[2];
    struct stream *streams[2];
    struct buf tail;
};

/* `o` is zeroed. It needs output_done() after a failure too. */
int output_open(struct output *o, struct build *b, unsigned step_id, struct err *e);
/* Reads on, unless the build's output is paused. */
void output_resume(struct output *o);
void output_last_lines(const struct output *o, struct buf *ret);
void output_done(struct output *o);

#endif
