/* shutdown.h - the runner's part in the shutdown of the host (agent/shutdown.h). */
#ifndef AGENT_EXECUTOR_SHUTDOWN_H
#define AGENT_EXECUTOR_SHUTDOWN_H

#include <stddef.h>
#include <stdint.h>

struct runner;

/* From now on restart policies start no standalone container; they apply again after the boot. */
void runner_hold_restarts(struct runner *r);

/* Sends each running standalone container its stop signal, once, and SIGKILL after its grace
 * period. Unlike `docker stop` it leaves `unless-stopped` in force. Returns how many have not ended
 * yet: call it until that is 0. */
size_t runner_stop_standalones(struct runner *r);

/* Of all containers that have not ended, those of tasks too. */
uint64_t runner_longest_grace_ms(struct runner *r);

#endif
