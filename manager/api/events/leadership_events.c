/* leadership_events.c - see leadership_events.h. */
#include "manager/api/events/leadership_events.h"

#include "common/mem.h"
#include "manager/api/request/request.h"

#define LOOK_MS 1000

static void look_at_leader(struct leadership_events *l)
{
    struct api *a = l->api;
    const struct node *now = store_node(a->store, a->ops->leader_id(a->arg));
    if (now == NULL || id_equal(now->id, l->leader))
        return;
    const struct node *before = store_node(a->store, l->leader);
    if (before != NULL)
        l->tell(l->arg, before, "leader", "true", "false");
    if (!id_is_none(l->leader)) /* else we have just started, and it may have led for long */
        l->tell(l->arg, now, "leader", "false", "true");
    l->leader = now->id;
}

static void look_at_managers(struct leadership_events *l)
{
    static const char *const words[] = {"unreachable", "reachable"};
    struct api *a = l->api;
    struct map unreachable;
    map_init(&unreachable, 0);
    for (const struct node *n = store_next_manager(a->store, NULL); n != NULL;
         n = store_next_manager(a->store, n)) {
        if (n->o->spec->role != NODE_SPEC__ROLE__MANAGER || n->o->manager_addr[0] == '\0')
            continue;
        bool was = map_get(&l->unreachable, n->id.b, ID_BYTES) == NULL;
        bool is = a->ops->is_reachable(a->arg, n);
        if (!is)
            (void)map_set(&unreachable, n->id.b, ID_BYTES, l);
        if (is != was)
            l->tell(l->arg, n, "reachability", words[was], words[is]);
    }
    map_done(&l->unreachable, NULL);
    l->unreachable = unreachable;
}

static void on_look(struct timer *t)
{
    struct leadership_events *l = CONTAINER_OF(t, struct leadership_events, look);
    look_at_leader(l);
    if (l->leads)
        look_at_managers(l);
    timer_start(&l->look, LOOK_MS);
}

void leadership_events_init(struct leadership_events *l, struct api *a, leadership_event_cb *tell,
                            void *arg)
{
    *l = (struct leadership_events){.api = a, .tell = tell, .arg = arg};
    map_init(&l->unreachable, 0);
    timer_init(&l->look, a->loop, on_look);
    timer_start(&l->look, LOOK_MS);
}

static void forget_managers(struct leadership_events *l)
{
    map_done(&l->unreachable, NULL);
    map_init(&l->unreachable, 0);
}

void leadership_events_lead(struct leadership_events *l, bool is_leader)
{
    l->leads = is_leader;
    forget_managers(l);
    if (timer_running(&l->look)) /* a new leader has heard from nobody yet */
        timer_start(&l->look, LOOK_MS);
}

void leadership_events_done(struct leadership_events *l)
{
    timer_stop(&l->look);
    forget_managers(l);
}
