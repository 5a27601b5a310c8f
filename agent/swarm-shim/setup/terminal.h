/* terminal.h - a new terminal in a container: its first process's, or an exec's. */
#ifndef AGENT_SHIM_TERMINAL_H
#define AGENT_SHIM_TERMINAL_H

#include <stdint.h>

/* Opens a terminal of the container whose /dev is `dev`, gives the process's end of it to user
 * `uid` (as the container sees them), and makes it the caller's controlling terminal; the caller
 * leads a session without one. Returns the far end, and in `*ret_near` the process's; both close on
 * exec. What fails ends the process (report_fail()). */
int terminal_open(int dev, uint32_t uid, int sync, int *ret_near);

#endif
