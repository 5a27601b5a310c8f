/* ranges.c - see ranges.h. The tree is an array: the root is at 1, the children of i at 2i and
 * 2i + 1, and range k at leaves + k. */
#include "manager/orchestrator/work/ranges.h"

#include <assert.h>

#include "common/mem.h"

#define RANGES_MAX 65536u /* for slots beyond any allowed size, ranges get wider */

struct ranges {
    size_t n, leaves;
    struct tally *tree;
    uint64_t width;         /* of slots */
    struct id *first_nodes; /* NULL for slots */
};

static struct ranges *ranges_new(size_t n)
{
    struct ranges *r = xcalloc(1, sizeof(*r));
    r->n = n;
    r->leaves = 1;
    while (r->leaves < n)
        r->leaves *= 2;
    r->tree = xcalloc(2 * r->leaves, sizeof(*r->tree));
    /* The subtrees to the right of the last range have nothing to count. */
    for (size_t i = r->leaves + n - 1; i > 1; i /= 2)
        if (i % 2 == 0)
            r->tree[i + 1].is_current = true;
    return r;
}

struct ranges *ranges_of_slots(uint64_t highest_slot, uint32_t range_cells)
{
    uint64_t last = highest_slot > 0 ? highest_slot - 1 : 0;
    uint64_t width = last / RANGES_MAX < range_cells ? range_cells : last / RANGES_MAX + 1;
    struct ranges *r = ranges_new((size_t)(last / width) + 1);
    r->width = width;
    return r;
}

struct ranges *ranges_of_nodes(const struct store *s, uint32_t range_cells)
{
    size_t nodes = store_node_count(s), i = 0;
    struct ranges *r = ranges_new(nodes > 0 ? (nodes - 1) / range_cells + 1 : 1);
    r->first_nodes = xcalloc(r->n, sizeof(*r->first_nodes));
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n), i++)
        if (i > 0 && i % range_cells == 0)
            r->first_nodes[i / range_cells] = n->id;
    assert(i == nodes);
    return r;
}

void ranges_free(struct ranges *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->n; i++)
        update_done(&r->tree[r->leaves + i].update);
    free(r->first_nodes);
    free(r->tree);
    free(r);
}

size_t ranges_count(const struct ranges *r)
{
    return r->n;
}

struct cell_key ranges_start(const struct ranges *r, size_t range)
{
    assert(range < r->n);
    if (r->first_nodes != NULL)
        return (struct cell_key){.node_id = r->first_nodes[range]};
    return (struct cell_key){.slot = range * r->width + 1};
}

size_t ranges_locate(const struct ranges *r, struct cell_key key)
{
    if (r->first_nodes == NULL) {
        uint64_t range = key.slot > 0 ? (key.slot - 1) / r->width : 0;
        return range < r->n ? (size_t)range : r->n - 1;
    }
    size_t low = 0, high = r->n;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (id_compare(r->first_nodes[middle], key.node_id) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

void ranges_make_stale(struct ranges *r, size_t range)
{
    assert(range < r->n);
    for (size_t i = r->leaves + range; i > 0 && r->tree[i].is_current; i /= 2)
        r->tree[i].is_current = false;
}

static struct tally sum_of(const struct tally *a, const struct tally *b)
{
    bool a_wakes_first = b->wake_ns == 0 || (a->wake_ns != 0 && a->wake_ns < b->wake_ns);
    return (struct tally){
        .update = update_sum(&a->update, &b->update),
        .job = {.busy = a->job.busy + b->job.busy, .fresh = a->job.fresh + b->job.fresh},
        .wake_ns = a_wakes_first ? a->wake_ns : b->wake_ns,
        .is_current = a->is_current && b->is_current};
}

void ranges_put(struct ranges *r, size_t range, const struct tally *tally)
{
    assert(range < r->n);
    size_t i = r->leaves + range;
    update_done(&r->tree[i].update);
    r->tree[i] = *tally;
    for (i /= 2; i > 0; i /= 2)
        r->tree[i] = sum_of(&r->tree[2 * i], &r->tree[2 * i + 1]);
}

const struct tally *ranges_get(const struct ranges *r, size_t range)
{
    assert(range < r->n);
    return &r->tree[r->leaves + range];
}

const struct tally *ranges_sum(const struct ranges *r)
{
    return &r->tree[1];
}

size_t ranges_find(const struct ranges *r, size_t from,
                   bool (*matches)(const struct tally *t, int64_t now_ns), int64_t now_ns)
{
    if (from >= r->n)
        return RANGE_NONE;
    size_t i = r->leaves + from;
    while (!matches(&r->tree[i], now_ns)) {
        while (i % 2 == 1) /* up to the next subtree on the right */
            i /= 2;
        if (i == 0)
            return RANGE_NONE;
        i++;
    }
    while (i < r->leaves)
        i = matches(&r->tree[2 * i], now_ns) ? 2 * i : 2 * i + 1;
    assert(i - r->leaves < r->n);
    return i - r->leaves;
}
