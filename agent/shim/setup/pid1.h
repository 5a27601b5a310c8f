/* pid1.h - the tiny init of a container that asked for one (docker run --init). */
#ifndef AGENT_SHIM_PID1_H
#define AGENT_SHIM_PID1_H

/* Forks. The child returns and goes on to exec; the parent stays as PID 1: passes signals on to the
 * child, reaps whatever is orphaned, and ends with the child's exit code. */
void pid1_split(int sync);

#endif
