/* parts.c - see parts.h. */
#include "agent/swarmd/session/parts.h"

#include "common/mem.h"

void parts_done(struct parts *p)
{
    if (p->whole != NULL)
        assignments__free_unpacked(p->whole, NULL);
    *p = (struct parts){0};
}

/* Moves what `from` points to behind what `to` points to. Both are from malloc, as protobuf-c's
 * default allocator has it. */
static void move_pointers(void *to, size_t *to_n, void *from, size_t *from_n)
{
    void **dst = *(void ***)to, **src = *(void ***)from;
    if (*from_n == 0)
        return;
    dst = xreallocarray(dst, *to_n + *from_n, sizeof(*dst));
    memcpy(dst + *to_n, src, *from_n * sizeof(*dst));
    *to_n += *from_n;
    *from_n = 0;
    free(src);
    *(void ***)to = dst;
    *(void ***)from = NULL;
}

int parts_take(struct parts *p, Assignments *m, Assignments **ret, struct err *e)
{
    *ret = NULL;
    if (p->whole == NULL && !m->more) {
        *ret = m;
        return 0;
    }
    if (!m->full || (p->whole != NULL && p->whole->sequence != m->sequence))
        return err_set(e, ERR_CORRUPT, "the rest of a full set of assignments did not arrive");
    p->bytes += assignments__get_packed_size(m);
    if (p->bytes > PARTS_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "the assignments exceed this node's limit: %zu bytes",
                       p->bytes);
    if (p->whole == NULL) {
        p->whole = xmalloc(sizeof(*p->whole));
        assignments__init(p->whole);
        p->whole->full = true;
        p->whole->base_sequence = m->base_sequence;
        p->whole->sequence = m->sequence;
        p->whole->kept_buckets = m->kept_buckets;
        p->whole->state_sums = STEAL(m->state_sums);
        p->whole->n_state_sums = m->n_state_sums;
        m->n_state_sums = 0;
    }
    move_pointers(&p->whole->specs, &p->whole->n_specs, &m->specs, &m->n_specs);
    move_pointers(&p->whole->tasks, &p->whole->n_tasks, &m->tasks, &m->n_tasks);
    if (!m->more) {
        *ret = STEAL(p->whole);
        p->bytes = 0;
    }
    return 0;
}
