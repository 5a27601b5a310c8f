/* ranking.c - see ranking.h. */
#include "manager/orchestrator/work/ranking.h"

#include <assert.h>

#include "common/mem.h"

/* Entries are numbered from 1; 0 ends a stack. */
struct entry {
    uint64_t slot;
    size_t below;
};

void ranking_done(struct ranking *r)
{
    buf_done(&r->entries);
    buf_done(&r->tops[0]);
    buf_done(&r->tops[1]);
    map_done(&r->running, free);
    *r = (struct ranking){0};
}

static size_t rank_of(struct ranking *r, struct slot_use use)
{
    size_t *running = map_get_or_add(&r->running, use.node_id.b, ID_BYTES, sizeof(*running));
    return use.runs ? (*running)++ : *running;
}

void ranking_add(struct ranking *r, struct slot_use use)
{
    const size_t empty = 0, rank = rank_of(r, use);
    struct buf *tops = &r->tops[use.runs];
    while (tops->len <= rank * sizeof(empty))
        buf_add(tops, &empty, sizeof(empty));
    size_t *top = (size_t *)tops->data + rank;
    struct entry entry = {.slot = use.slot, .below = *top};
    buf_add(&r->entries, &entry, sizeof(entry));
    *top = r->entries.len / sizeof(entry);
    r->left++;
}

/* The top of the highest stack that is not empty, or NULL. */
static size_t *highest_top(struct buf *tops)
{
    for (; tops->len > 0; tops->len -= sizeof(size_t)) {
        size_t *top = (size_t *)tops->data + tops->len / sizeof(size_t) - 1;
        if (*top != 0)
            return top;
    }
    return NULL;
}

uint64_t ranking_take(struct ranking *r)
{
    size_t *top = highest_top(&r->tops[false]);
    if (top == NULL)
        top = highest_top(&r->tops[true]);
    assert(top != NULL);
    const struct entry *entry = (const struct entry *)r->entries.data + *top - 1;
    *top = entry->below;
    r->left--;
    return entry->slot;
}
