/* dial_stdio.h - `system dial-stdio`: what `docker -H ssh://HOST` runs on the far side, as
 * docker-py and dockerode do. It stands in for one connection to the API. */
#ifndef CLI_DIAL_STDIO_H
#define CLI_DIAL_STDIO_H

#include "common/err.h"

/* Copies `in` to the socket and the socket to `out`, until the socket ends or nobody reads `out`
 * any more. The end of `in` becomes a half-close. A daemon that takes no input for a while, or none
 * any more, is still listened to. Borrows all three. */
int dial_stdio(int in, int out, int sock, struct err *e);

#endif
