/* caught_signal.h - tells whether another process is ready for a signal. */
#ifndef COMMON_LINUX_CAUGHT_SIGNAL_H
#define COMMON_LINUX_CAUGHT_SIGNAL_H

#include <stdbool.h>
#include <sys/types.h>

/* True if the process has a handler for the signal. Reads only /proc. */
bool signal_is_caught(pid_t pid, int number);

#endif
