/* key_watch.c - see key_watch.h. */
#include "agent/swarmd/api/exec/key_watch.h"

#include <assert.h>

bool key_watch_feed(struct key_watch *w, const uint8_t *p, size_t n, struct buf *out)
{
    assert(w->held < w->keys.len);
    for (size_t i = 0; i < n; i++) {
        if (p[i] != w->keys.bytes[w->held]) {
            buf_add(out, w->keys.bytes, w->held);
            buf_add(out, p + i, 1);
            w->held = 0;
        } else if (++w->held == w->keys.len) {
            w->held = 0;
            return true;
        }
    }
    return false;
}
