/* order.c - a treap whose priorities are hashes of the handles. See order.h.
 *
 * The shape depends on handles and history; the order of a walk does not. */
#include "manager/store/objects/order.h"

#include <assert.h>

static int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare_by_age(const struct task *a, const struct task *b)
{
    if (a->created_at_ns != b->created_at_ns)
        return a->created_at_ns < b->created_at_ns ? -1 : 1;
    return id_compare(a->id, b->id);
}

int task_compare_by_slot(const struct task *a, const struct task *b)
{
    int by_slot = compare_u64(a->slot, b->slot);
    return by_slot != 0 ? by_slot : compare_by_age(a, b);
}

static int compare(const struct tasks *t, enum order_kind kind, uint32_t a, uint32_t b)
{
    return kind == BY_SERVICE ? task_compare_by_slot(tasks_row(t, a), tasks_row(t, b))
                              : compare_by_age(tasks_row(t, a), tasks_row(t, b));
}

static uint32_t priority(uint32_t handle)
{
    uint32_t h = handle * 0x9e3779b1u;
    h = (h ^ h >> 15) * 0x85ebca77u;
    return h ^ h >> 13;
}

/* What points down to `handle` from `up` (the root if 0). */
static uint32_t *down_link(struct tasks *t, enum order_kind kind, struct order *o, uint32_t up,
                           uint32_t handle)
{
    if (up == 0)
        return &o->root;
    struct links *l = tasks_links(t, kind, up);
    return l->left == handle ? &l->left : &l->right;
}

/* `handle` and its parent change places; the order of a walk stays. */
static void rotate_up(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle)
{
    struct links *l = tasks_links(t, kind, handle);
    uint32_t parent = l->up;
    struct links *p = tasks_links(t, kind, parent);
    *down_link(t, kind, o, p->up, parent) = handle;
    l->up = p->up;
    uint32_t moved;
    if (p->left == handle) {
        moved = p->left = l->right;
        l->right = parent;
    } else {
        moved = p->right = l->left;
        l->left = parent;
    }
    if (moved != 0)
        tasks_links(t, kind, moved)->up = parent;
    p->up = handle;
}

static uint32_t leftmost(const struct tasks *t, enum order_kind kind, uint32_t handle)
{
    while (tasks_links(t, kind, handle)->left != 0)
        handle = tasks_links(t, kind, handle)->left;
    return handle;
}

static uint32_t rightmost(const struct tasks *t, enum order_kind kind, uint32_t handle)
{
    while (tasks_links(t, kind, handle)->right != 0)
        handle = tasks_links(t, kind, handle)->right;
    return handle;
}

/* Hangs `handle` where it belongs as a leaf. */
static void hang(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle)
{
    struct links *l = tasks_links(t, kind, handle);
    *l = (struct links){0};
    if (o->root == 0) {
        o->root = o->first = o->last = handle;
        return;
    }
    if (compare(t, kind, o->last, handle) < 0) { /* the common case: newest, highest slot */
        l->up = o->last;
        tasks_links(t, kind, o->last)->right = handle;
        o->last = handle;
        return;
    }
    /* Most others belong near the end, and each row that is compared is a cache miss. */
    uint32_t at = o->last;
    for (uint32_t up; (up = tasks_links(t, kind, at)->up) != 0 && compare(t, kind, handle, up) < 0;)
        at = up;
    for (;;) {
        struct links *a = tasks_links(t, kind, at);
        uint32_t *down = compare(t, kind, handle, at) < 0 ? &a->left : &a->right;
        if (*down == 0) {
            *down = handle;
            l->up = at;
            if (at == o->first && down == &a->left)
                o->first = handle;
            return;
        }
        at = *down;
    }
}

void order_insert(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle)
{
    hang(t, kind, o, handle);
    struct links *l = tasks_links(t, kind, handle);
    while (l->up != 0 && priority(l->up) < priority(handle))
        rotate_up(t, kind, o, handle);
    o->count++;
}

void order_remove(struct tasks *t, enum order_kind kind, struct order *o, uint32_t handle)
{
    struct links *l = tasks_links(t, kind, handle);
    while (l->left != 0 && l->right != 0)
        rotate_up(t, kind, o, priority(l->left) > priority(l->right) ? l->left : l->right);

    uint32_t child = l->left != 0 ? l->left : l->right;
    if (handle == o->first)
        o->first = child != 0 ? leftmost(t, kind, child) : l->up;
    if (handle == o->last)
        o->last = child != 0 ? rightmost(t, kind, child) : l->up;
    *down_link(t, kind, o, l->up, handle) = child;
    if (child != 0)
        tasks_links(t, kind, child)->up = l->up;
    *l = (struct links){0};
    assert(o->count > 0);
    o->count--;
}

uint32_t order_next(const struct tasks *t, enum order_kind kind, uint32_t handle)
{
    struct links *l = tasks_links(t, kind, handle);
    if (l->right != 0)
        return leftmost(t, kind, l->right);
    while (l->up != 0 && tasks_links(t, kind, l->up)->right == handle) {
        handle = l->up;
        l = tasks_links(t, kind, handle);
    }
    return l->up;
}

uint32_t order_from_slot(const struct tasks *t, const struct order *o, uint64_t slot)
{
    uint32_t found = 0;
    uint32_t at = o->root;
    while (at != 0) {
        uint64_t at_slot = tasks_row(t, at)->slot;
        if (at_slot >= slot)
            found = at;
        at = at_slot >= slot ? tasks_links(t, BY_SERVICE, at)->left
                             : tasks_links(t, BY_SERVICE, at)->right;
    }
    return found;
}
