/* tunnels.h - pairs of streams whose bytes are copied to each other, at the slower one's pace.
 *
 * A tunnel is for TLS, which needs no half-close from its carrier: when either stream ends, the
 * other sends what it has queued and ends too. */
#ifndef COMMON_NET_TUNNELS_H
#define COMMON_NET_TUNNELS_H

#include <stddef.h>

#include "common/id.h"
#include "common/list.h"

struct stream;

struct tunnels {
    struct list all;
    size_t len;
};

void tunnels_init(struct tunnels *ts);
/* Closes all streams at once. None of them calls back, so `ts` may be freed. */
void tunnels_close(struct tunnels *ts);

/* Takes both streams. `dialled` is not open yet; `user` is for tunnels_count(). */
void tunnels_add(struct tunnels *ts, struct id user, struct stream *caller, struct stream *dialled);
size_t tunnels_count(const struct tunnels *ts, struct id user);

#endif
