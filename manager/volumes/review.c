/* review.c - see review.h. */
#include "manager/volumes/review.h"

#include "common/mem.h"

uint64_t review_duration_ms(struct review *r, struct id subject)
{
    uint64_t *since_ms = map_get(r->is_seen, subject.b, ID_BYTES);
    if (since_ms == NULL) {
        since_ms = map_del(r->was_seen, subject.b, ID_BYTES);
        if (since_ms == NULL)
            since_ms = xmemdup(&r->now_ms, sizeof(r->now_ms));
        (void)map_set(r->is_seen, subject.b, ID_BYTES, since_ms);
    }
    return r->now_ms - *since_ms;
}

bool review_has_lasted(struct review *r, struct id subject, uint64_t limit_ms)
{
    uint64_t due_ms = r->now_ms - review_duration_ms(r, subject) + limit_ms;
    if (due_ms > r->now_ms && (r->wake_ms == 0 || due_ms < r->wake_ms))
        r->wake_ms = due_ms;
    return due_ms <= r->now_ms;
}
