/* teardown.c - a container away again, from the network to its volumes: after its life, or when
 * making it failed. */
#include <assert.h>
#include <string.h>

#include "agent/container/connect.h"
#include "agent/container/container.h"
#include "agent/container/container_log.h"
#include "agent/container/visit.h"
#include "common/log.h"
#include "common/mem.h"

/* Over: the callback may begin the next one, or drop the unit. */
static void finish(struct unit *u, int rv, const struct err *e)
{
    unit_cb *done = STEAL(u->torn_down);
    done(u, rv, e);
}

static void on_released(struct unit *u)
{
    finish(u, 0, NULL);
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
    else
        unit_log_remove(u);
    bool stop = failed && u->teardown_mode == TEARDOWN_STOP_ON_ERROR;
    if (stop || u->record.spec == NULL) { /* without a spec it has no volumes */
        finish(u, stop ? rv : 0, stop ? e : NULL);
        unit_unref(u);
        return;
    }
    unit_volumes_run(u,
                     (struct unit_volumes_job){.run = unit_volumes_release, .done = on_released});
    unit_unref(u);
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
