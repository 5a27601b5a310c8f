/* backlog.c - see backlog.h. */
#include "manager/scheduler/backlog.h"

#include "common/mem.h"
#include "manager/store/store.h"

struct group_key {
    struct id service_id;
    uint64_t spec_version;
};

void backlog_init(struct backlog *b)
{
    *b = (struct backlog){0};
    list_init(&b->open);
    list_init(&b->express);
    list_init(&b->all);
    map_init(&b->index, 0);
    map_init(&b->parked, 0);
}

static void queue_free(void *q)
{
    id_queue_done(q);
    free(q);
}

static void group_free(void *p)
{
    struct group *g = p;
    id_queue_done(&g->untried);
    id_queue_done(&g->tried);
    free(g);
}

void backlog_done(struct backlog *b)
{
    map_done(&b->index, group_free);
    map_done(&b->parked, queue_free);
    id_queue_done(&b->requeued);
}

static bool is_blocked(const struct group *g)
{
    return list_empty(&g->open_link);
}

static struct group *group_of(struct backlog *b, const struct spec_version *spec)
{
    struct group *g = b->last_added;
    if (g != NULL && g->spec_version == spec->version && id_equal(g->service_id, spec->service_id))
        return g;
    struct group_key key = {.service_id = spec->service_id, .spec_version = spec->version};
    g = map_get(&b->index, &key, sizeof(key));
    if (g != NULL)
        return g;
    g = xmalloc(sizeof(*g));
    *g = (struct group){
        .service_id = key.service_id, .spec_version = key.spec_version, .is_uniform = true};
    list_add_tail(&b->all, &g->link);
    list_add_tail(&b->open, &g->open_link);
    list_init(&g->express_link);
    (void)map_set(&b->index, &key, sizeof(key), g);
    return g;
}

void backlog_add(struct backlog *b, const struct store *s, const struct task *t)
{
    struct group *g = b->last_added = group_of(b, t->spec);
    if (is_blocked(g)) {
        g->woken |= b->n_tried <= BACKLOG_SMALL_TASKS ? WAKE_SPECS : 0;
        list_add_tail(&b->open, &g->open_link);
    }
    if (id_queue_len(&g->untried) == 0 && list_empty(&g->express_link) &&
        service_task_count(store_task_service(s, t)) <= BACKLOG_EXPRESS_TASKS)
        list_add_tail(&b->express, &g->express_link);
    id_queue_push(&g->untried, t->id);
}

void backlog_wake(struct backlog *b, unsigned wakes)
{
    LIST_FOR_EACH(g, &b->all, struct group, link) {
        g->woken |= g->wakes & wakes;
        if (g->woken != 0 && is_blocked(g))
            list_add_tail(&b->open, &g->open_link);
    }
}

struct group *backlog_first(struct backlog *b)
{
    return LIST_FIRST(&b->open, struct group, open_link);
}

struct group *backlog_first_express(struct backlog *b)
{
    return list_empty(&b->express) ? NULL : LIST_ENTRY(b->express.prev, struct group, express_link);
}

bool backlog_settle(struct backlog *b, struct group *g)
{
    list_remove(&g->express_link);
    if (id_queue_len(&g->untried) == 0 && id_queue_len(&g->tried) == 0) {
        backlog_remove(b, g);
        return false;
    }
    if (id_queue_len(&g->untried) > 0 || g->due > 0 || g->woken != 0)
        return true;
    list_remove(&g->open_link);
    id_queue_done(&g->untried);
    return false;
}

void backlog_rotate(struct backlog *b, struct group *g)
{
    list_remove(&g->open_link);
    list_add_tail(&b->open, &g->open_link);
}

void backlog_remove(struct backlog *b, struct group *g)
{
    struct group_key key = {.service_id = g->service_id, .spec_version = g->spec_version};
    b->n_tried -= id_queue_len(&g->tried);
    b->last_added = NULL;
    list_remove(&g->link);
    list_remove(&g->open_link);
    list_remove(&g->express_link);
    group_free(map_del(&b->index, &key, sizeof(key)));
}

void backlog_push_tried(struct backlog *b, struct group *g, struct id task)
{
    b->n_tried++;
    id_queue_push(&g->tried, task);
}

struct id backlog_pop_tried(struct backlog *b, struct group *g)
{
    b->n_tried--;
    return id_queue_pop(&g->tried);
}

void backlog_park(struct backlog *b, const struct task *t)
{
    struct id_queue *q = map_get_or_add(&b->parked, t->node_id.b, ID_BYTES, sizeof(*q));
    id_queue_push(q, t->id);
}

void backlog_note_change(struct backlog *b, struct id node)
{
    b->changes[b->n_changes++ % BACKLOG_CHANGES_KEPT] = node;
    struct id_queue *q = b->parked.len > 0 ? map_del(&b->parked, node.b, ID_BYTES) : NULL;
    if (q == NULL)
        return;
    id_queue_move(&b->requeued, q);
    queue_free(q);
}

void backlog_note_change_of_all(struct backlog *b)
{
    b->n_changes += BACKLOG_CHANGES_KEPT + 1; /* more than the ring can tell */
    struct id_queue *q;
    for (size_t it = 0; (q = map_next(&b->parked, &it, NULL, NULL)) != NULL;)
        id_queue_move(&b->requeued, q);
    map_done(&b->parked, queue_free);
}
