/* manager_aside.c - moves the raft directory of a stopped manager aside: see manager_process.h. */
#include <assert.h>

#include "agent/node/supervisor/aside.h"
#include "agent/node/supervisor/manager_process_internal.h"
#include "common/mem.h"

static void sweep_run(struct work *w)
{
    aside_sweep(CONTAINER_OF(w, struct manager_process, sweep)->state_dir);
}

static void sweep_done(struct work *w)
{
    struct manager_process *m = CONTAINER_OF(w, struct manager_process, sweep);
    m->sweeping = false;
    m->n_alive--;
    manager_process_finish_close(m);
}

void manager_process_keep_as_damaged(struct manager_process *m, bool keep)
{
    m->keeps_as_damaged = keep;
}

int manager_process_move_aside(struct manager_process *m, struct err *e)
{
    assert(m->phase == DOWN);
    if (m->keeps_as_damaged) {
        m->keeps_as_damaged = false;
        return aside_keep_damaged(m->state_dir, loop_wall_ns(m->loop), e);
    }
    if (aside_move(m->state_dir, loop_wall_ns(m->loop), e) < 0)
        return e->code;
    if (!m->sweeping) { /* else what it misses goes the next time */
        m->sweeping = true;
        m->n_alive++;
        work_start(&m->sweep, m->loop, sweep_run, sweep_done);
    }
    return 0;
}
