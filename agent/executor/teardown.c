/* teardown.c - a container away again, from the network to its volumes: after its life, or when
 * making it failed. */
#include <assert.h>
#include <string.h>

#include "agent/executor/connect.h"
#include "agent/executor/unit.h"
#include "agent/executor/visit.h"
#include "agent/volume/volume.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

/* Over: the callback may begin the next one, or drop the unit. */
static void finish(struct unit *u, int rv, const struct err *e)
{
    unit_cb *done = STEAL(u->torn_down);
    done(u, rv, e);
}

/* ---------------------------------------------------------------- volumes, in a worker */

/* Made for this container alone. */
static bool is_anonymous(struct volumes *vs, const char *name)
{
    CLEANUP(json_decrefp) json_t *v = NULL;
    return volume_inspect(vs, name, &v, NULL) == 0 &&
           json_object_get(json_object_get(v, "Labels"), VOLUME_ANONYMOUS_LABEL) != NULL;
}

static void on_work(uv_work_t *w)
{
    struct unit *u = CONTAINER_OF(w, struct unit, work);
    struct volumes *vs = u->runner->volumes;
    const ContainerSpec *c = u->record.spec->spec->container;
    for (size_t i = 0; i < c->n_mounts; i++) {
        struct err e = {0};
        const char *name = c->mounts[i]->source;
        if (c->mounts[i]->type != MOUNT__TYPE__VOLUME || name[0] == '\0')
            continue; /* no volume, or one that had not been made yet */
        int rv = volume_release(vs, name, u->id, &e);
        if (rv == 0 && !u->keeps_volumes && is_anonymous(vs, name)) {
            rv = volume_remove(vs, name, &e);
            if (rv == 0)
                buf_add(&u->changed_volumes, name, strlen(name) + 1);
        }
        if (rv < 0 && rv != ERR_EXISTS) /* in use: another has it by --volumes-from */
            log_warn("container %.12s: %s", u->id, e.msg);
    }
}

static void on_worked(uv_work_t *w, int status)
{
    (void)status;
    struct unit *u = CONTAINER_OF(w, struct unit, work);
    unit_event_volumes(u, "destroy");
    runner_work_done(u->runner);
    if (!unit_is_dead(u))
        finish(u, 0, NULL);
    unit_unref(u);
}

/* ---------------------------------------------------------------- container, network */

static void on_removed(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    bool failed = rv < 0 && rv != ERR_NOT_FOUND;
    if (unit_is_dead(u)) {
        unit_unref(u);
        return;
    }
    if (failed)
        log_warn("container %.12s: not removed: %s", u->id, e->msg);
    bool stop = failed && u->teardown_mode == TEARDOWN_STOP_ON_ERROR;
    if (stop || u->record.spec == NULL) { /* without a spec it has no volumes */
        finish(u, stop ? rv : 0, stop ? e : NULL);
        unit_unref(u);
        return;
    }
    u->runner->n_working++;
    rv = uv_queue_work(loop_uv(u->runner->loop), &u->work, on_work, on_worked);
    assert(rv == 0);
}

static void on_disconnected(struct unit *u)
{
    if (!unit_is_dead(u))
        runtime_remove(u->runner->runtime, u->id, on_removed, unit_ref(u));
}

void teardown_begin(struct unit *u, enum teardown_mode mode, unit_cb *done)
{
    assert(u->torn_down == NULL); /* a second one would queue `work` twice */
    u->teardown_mode = mode;
    u->torn_down = done;
    u->awaits_visitors = visits_evict(u);
    if (!u->awaits_visitors)
        disconnect(u, on_disconnected);
}

void teardown_go_on(struct unit *u)
{
    u->awaits_visitors = false;
    disconnect(u, on_disconnected);
}
