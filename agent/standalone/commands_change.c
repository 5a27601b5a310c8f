/* commands_change.c - see commands.h: those that change the settings of a standalone container. */
#include "agent/standalone/commands.h"
#include "agent/standalone/commands_internal.h"
#include "common/mem.h"
#include "proto/message.h"
#include "proto/spec/spec_json.h"

static bool is_known_to_the_swarm(const Standalone *o)
{
    for (size_t i = 0; i < o->n_places; i++)
        if (o->places[i]->number != 0)
            return true;
    return false;
}

int command_rename(struct runner *r, const char *ref, const char *name, struct waiter *w,
                   struct err *e)
{
    struct standalone *s = command_find(r, ref, "rename", e);
    if (s == NULL)
        return e->code;
    if (strcmp(s->o->name, name) == 0)
        return err_set(e, ERR_INVALID,
                       "Renaming a container with the same name as its current name");
    if (standalone_check_name(r, name, e) < 0)
        return e->code;
    if (is_known_to_the_swarm(s->o))
        return err_set(
            e, ERR_EXISTS,
            "cannot rename container %s while others on networks of the swarm know it by "
            "that name: stop it first, or disconnect it from them",
            s->o->name);
    CLEANUP(freep) char *old_name = xasprintf("/%s", s->o->name);
    field_set(&s->o->name, name);
    free(s->unit->record.name);
    s->unit->record.name = xstrdup(name);
    local_place_renamed(s);
    attachment_place(s);
    standalone_save(s);
    unit_event_with(s->unit, "rename", (const char *const[]){"oldName", old_name, NULL});
    return command_await(s->unit, w, 0);
}

/* ---------------------------------------------------------------- update */

static void replace_resources(Resources **at, const Resources *with)
{
    Resources *copy = with != NULL ? message_copy(&with->base) : NULL;
    message_wipe_free(*at);
    *at = copy;
}

static void take_settings(struct standalone *s, const Standalone *from)
{
    Standalone *o = s->o;
    o->restart = from->restart;
    o->max_restarts = from->max_restarts;
    replace_resources(&o->spec->limits, from->spec->limits);
    replace_resources(&o->spec->reservations, from->spec->reservations);
    o->spec->container->cpu_shares = from->spec->container->cpu_shares;
    o->spec->container->memory_swap_bytes = from->spec->container->memory_swap_bytes;
    field_set(&o->spec->container->cpuset_cpus, from->spec->container->cpuset_cpus);
    attachment_place(s);
    standalone_save(s);
    unit_event(s->unit, "update");
}

/* What the kernel refuses does not become its settings. */
struct update {
    struct relay *relay;
    Standalone *changed;
};

static void on_limits_set(void *arg, int rv, const struct err *e)
{
    CLEANUP(freep) struct update *p = arg;
    struct unit *u = p->relay->unit;
    if (rv == 0 && !unit_is_dead(u) && u->standalone->stage != STAGE_MAKING)
        take_settings(u->standalone, p->changed);
    message_wipe_free(p->changed);
    relay_on_answer(p->relay, rv, e);
}

int command_update(struct runner *r, const char *ref, const Standalone *to, struct waiter *w,
                   struct err *e)
{
    struct standalone *s = command_find(r, ref, "update", e);
    if (s == NULL)
        return e->code;
    if (s->stage >= STAGE_MAKING && s->stage < STAGE_RUNNING)
        return err_set(e, ERR_EXISTS, "container %s is being started: update it in a moment",
                       s->o->name);
    if (s->unit->phase != UNIT_RUNNING) {
        take_settings(s, to);
        return command_await(s->unit, w, 0);
    }
    const struct cgroup_limits limits = launch_limits(to->spec, &r->limits);
    struct update *p = xcalloc(1, sizeof(*p));
    *p = (struct update){relay_new(s->unit, w, NULL), message_copy(&to->base)};
    runtime_set_limits(r->runtime, s->o->id, &limits, on_limits_set, p);
    return 0;
}

/* ---------------------------------------------------------------- networks */

int command_connect(struct runner *r, const char *ref, const NetworkAttachment *to,
                    struct waiter *w, struct err *e)
{
    struct standalone *s = command_find(r, ref, "connect", e);
    return s == NULL ? e->code : rewire_add(s, REWIRE_CONNECT, message_copy(&to->base), w, e);
}

int command_disconnect(struct runner *r, const char *ref, const char *network, struct waiter *w,
                       struct err *e)
{
    struct standalone *s = command_find(r, ref, "disconnect", e);
    if (s == NULL)
        return e->code;
    NetworkAttachment *from = SPEC_HEAP(NetworkAttachment, network_attachment);
    field_set(&from->target, network);
    return rewire_add(s, REWIRE_DISCONNECT, from, w, e);
}
