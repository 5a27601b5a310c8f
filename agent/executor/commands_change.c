/* commands_change.c - see commands.h: those that change the settings of a standalone container. */
#include "agent/executor/commands.h"
#include "agent/executor/commands_internal.h"
#include "common/mem.h"
#include "proto/message.h"
#include "proto/spec_json.h"

static int changed(struct standalone *s, const char *action, struct waiter *w)
{
    attachment_place(s);
    standalone_save(s);
    if (action != NULL)
        unit_event(s->unit, action);
    return command_await(s->unit, w, 0);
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
    if (s->o->attachment_number != 0)
        return err_set(
            e, ERR_EXISTS,
            "cannot rename container %s while others on networks of the swarm know it by "
            "that name: stop it first",
            s->o->name);
    field_set(&s->o->name, name);
    free(s->unit->record.name);
    s->unit->record.name = xstrdup(name);
    return changed(s, "rename", w);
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

static struct standalone *find_at_rest(struct runner *r, const char *ref, const char *verb,
                                       struct err *e)
{
    struct standalone *s = command_find(r, ref, verb, e);
    if (s == NULL || !standalone_is_active(s))
        return s;
    err_set(e, ERR_UNIMPLEMENTED,
            "cannot %s container %s while it runs: stop it first, or name all its networks when it "
            "is made (run --network A --network B)",
            verb, s->o->name);
    return NULL;
}

static size_t index_of(const TaskSpec *t, const char *network)
{
    size_t i = 0;
    while (i < t->n_networks && strcmp(t->networks[i]->target, network) != 0)
        i++;
    return i;
}

int command_connect(struct runner *r, const char *ref, const NetworkAttachment *to,
                    struct waiter *w, struct err *e)
{
    struct standalone *s = find_at_rest(r, ref, "connect", e);
    if (s == NULL)
        return e->code;
    TaskSpec *t = s->o->spec;
    if (index_of(t, to->target) < t->n_networks)
        return err_set(e, ERR_DENIED, "endpoint with name %s already exists in network %s",
                       s->o->name, to->target);
    if (strcmp(to->target, "host") == 0)
        return err_set(
            e, ERR_DENIED,
            "container cannot be disconnected from host network or connected to host network");
    if (t->n_networks == 1 && strcmp(t->networks[0]->target, "none") == 0)
        message_wipe_free(t->networks[--t->n_networks]);
    t->networks = xreallocarray(t->networks, t->n_networks + 1, sizeof(*t->networks));
    t->networks[t->n_networks++] = message_copy(&to->base);
    if (launch_check(t, e) < 0) {
        message_wipe_free(t->networks[--t->n_networks]);
        return e->code;
    }
    return changed(s, NULL, w);
}

int command_disconnect(struct runner *r, const char *ref, const char *network, struct waiter *w,
                       struct err *e)
{
    struct standalone *s = find_at_rest(r, ref, "disconnect", e);
    if (s == NULL)
        return e->code;
    TaskSpec *t = s->o->spec;
    size_t i = index_of(t, network);
    if (i == t->n_networks)
        return err_set(e, ERR_NOT_FOUND, "container %s is not connected to network %.200s",
                       s->o->id, network);
    message_wipe_free(t->networks[i]);
    memmove(&t->networks[i], &t->networks[i + 1], (--t->n_networks - i) * sizeof(*t->networks));
    if (t->n_networks == 0) { /* naming none would mean the bridge */
        t->networks[t->n_networks++] = SPEC_HEAP(NetworkAttachment, network_attachment);
        field_set(&t->networks[0]->target, "none");
    }
    return changed(s, NULL, w);
}
