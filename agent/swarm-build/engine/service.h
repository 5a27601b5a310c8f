/* service.h - the engine as main.c sees it: its life, and the channel to swarmd. */
#ifndef AGENT_SWARM_BUILD_ENGINE_SERVICE_H
#define AGENT_SWARM_BUILD_ENGINE_SERVICE_H

#include "common/err.h"
#include "proto/build.pb-c.h"

struct engine;
struct loop;
struct stream;

/* Borrows `settings` for ever, and takes `channel`, the one to swarmd. `disconnected` is
 * called when the channel closes, and must end the process: the engine has no other end. */
struct engine *engine_new(struct loop *loop, const BuildSettings *settings, struct stream *channel,
                          void (*disconnected)(void), struct err *e);

/* Counts a client's connection until it closes; `s` is NULL if it was lost on the way. Without any,
 * an engine that has no work asks swarmd to stop it. */
void engine_add_connection(struct engine *en, struct stream *s);

#endif
