/* parting.c - see parting.h. */
#include "manager/membership/parting.h"

#include "common/log.h"
#include "common/mem.h"
#include "manager/raft/membership.h"

#define LOOK_MS 10

bool parting_has_heir(const struct raft_node_server *servers, size_t n, uint64_t self)
{
    for (size_t i = 0; i < n; i++)
        if (servers[i].raft_id != self && servers[i].role == MEMBER_VOTER && servers[i].healthy)
            return true;
    return false;
}

static bool another_leads(const struct parting *p)
{
    uint64_t leader = raft_node_leader(p->raft); /* 0 while it is handed over */
    return leader != 0 && leader != p->self;
}

static void on_timer(struct timer *t)
{
    struct parting *p = CONTAINER_OF(t, struct parting, timer);
    uint64_t now = loop_now_ms(t->loop);
    if (now < p->until_ms && !another_leads(p)) {
        timer_start(&p->timer, LOOK_MS);
        return;
    }
    if (p->until_ms != 0)
        log_info("leadership: %s -> stopping", another_leads(p) ? "transferred to another manager"
                                                                : "no manager took over in time");
    p->parted(p->arg);
}

void parting_begin(struct parting *p, struct loop *loop, struct raft_node *raft, uint64_t self,
                   void (*parted)(void *arg), void *arg)
{
    struct raft_node_server servers[RAFT_NODE_SERVERS_MAX];
    *p = (struct parting){.raft = raft, .self = self, .parted = parted, .arg = arg};
    timer_init(&p->timer, loop, on_timer);
    if (raft_node_is_leader(raft)) {
        size_t n = raft_node_servers(raft, servers, RAFT_NODE_SERVERS_MAX);
        if (parting_has_heir(servers, n < RAFT_NODE_SERVERS_MAX ? n : RAFT_NODE_SERVERS_MAX,
                             self)) {
            p->until_ms = loop_now_ms(loop) + PARTING_MS_MAX;
            raft_node_step_down(raft);
        }
    }
    timer_start(&p->timer, 0);
}
