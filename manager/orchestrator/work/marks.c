/* marks.c - see marks.h. */
#include "manager/orchestrator/work/marks.h"

#include <assert.h>

#include "common/mem.h"

#define BATCH_MARKS_MAX 4096u /* about as many as one pass decides */

struct batch {
    struct list link;
    struct mark *v;
    size_t first, end, cap;
    bool is_sorted; /* it takes no more marks then */
};

void marks_init(struct marks *m)
{
    list_init(&m->batches);
    m->n = 0;
}

static void batch_free(struct batch *b)
{
    list_remove(&b->link);
    free(b->v);
    free(b);
}

void marks_clear(struct marks *m)
{
    LIST_FOR_EACH(b, &m->batches, struct batch, link)
        batch_free(b);
    m->n = 0;
}

static struct batch *open_batch(struct marks *m)
{
    if (!list_empty(&m->batches)) {
        struct batch *last = LIST_ENTRY(m->batches.prev, struct batch, link);
        if (!last->is_sorted && last->end < BATCH_MARKS_MAX)
            return last;
    }
    struct batch *b = xcalloc(1, sizeof(*b));
    list_add_tail(&m->batches, &b->link);
    return b;
}

void marks_add(struct marks *m, struct mark mark)
{
    struct batch *b = open_batch(m);
    if (b->end == b->cap) {
        b->cap = b->cap == 0 ? 16 : 4 * b->cap;
        b->v = xreallocarray(b->v, b->cap, sizeof(*b->v));
    }
    b->v[b->end++] = mark;
    m->n++;
}

void marks_move(struct marks *to, struct marks *from)
{
    list_splice(&to->batches, &from->batches);
    to->n += from->n;
    from->n = 0;
}

static int compare_marks(const void *a, const void *b)
{
    const struct mark *x = a, *y = b;
    if (x->key.slot != y->key.slot)
        return x->key.slot < y->key.slot ? -1 : 1;
    return id_compare(x->key.node_id, y->key.node_id);
}

/* Returns how many marks were repeats. */
static size_t sort_batch(struct batch *b)
{
    size_t kept = 1, before = b->end;
    qsort(b->v, b->end, sizeof(*b->v), compare_marks);
    for (size_t i = 1; i < b->end; i++) {
        if (compare_marks(&b->v[kept - 1], &b->v[i]) != 0)
            b->v[kept++] = b->v[i];
        else if (b->v[i].is_by_node)
            b->v[kept - 1].is_by_node = true;
    }
    b->end = kept;
    b->is_sorted = true;
    return before - kept;
}

const struct mark *marks_batch(struct marks *m, size_t *ret_n)
{
    assert(m->n > 0);
    struct batch *b = LIST_ENTRY(m->batches.next, struct batch, link);
    if (!b->is_sorted)
        m->n -= sort_batch(b);
    *ret_n = b->end - b->first;
    return b->v + b->first;
}

void marks_drop(struct marks *m, size_t n)
{
    struct batch *b = LIST_ENTRY(m->batches.next, struct batch, link);
    assert(b->is_sorted);
    assert(n <= b->end - b->first);
    b->first += n;
    m->n -= n;
    if (b->first == b->end)
        batch_free(b);
}
