/* members.c - random changes of the membership of bare servers, as somebody who keeps the rules
 * makes them, or by accident. Managers have a queue of their own for this (manager/raft/members.c):
 * see swarm.c. */
#include "common/mem.h"
#include "manager/raft/shim/shim_message.h"
#include "tests/sim/sim.h"

static uint64_t roll(struct sim *sim, uint64_t bound)
{
    return sim_rng_below(&sim->rng, bound);
}

static void boot(struct sim_server *sv)
{
    if (!sv->up && !sv->removed && !sv->disk.full)
        sim_server_boot(sv);
}

static bool healthy(struct sim_server *leader, raft_id id)
{
    struct sim *sim = leader->sim;
    const struct sim_server *sv = &sim->servers[id];
    if (id == leader->id)
        return true;
    return sv->up && !sv->disk.full && sv->disk.latency_ms_max < 200 &&
           !sim->links[id][leader->id].cut && !sim->links[leader->id][id].cut &&
           sv->boot->raft->last_applied + 4 >= leader->boot->raft->last_applied;
}

/* Whether all voters but `except` are alive, connected and caught up. */
static bool voters_healthy(struct sim_server *leader, raft_id except)
{
    const struct raft_configuration *conf = &leader->boot->raft->configuration;
    for (unsigned i = 0; i < conf->n; i++)
        if (conf->servers[i].role == RAFT_VOTER && conf->servers[i].id != except &&
            !healthy(leader, conf->servers[i].id))
            return false;
    return true;
}

static unsigned count_voters(const struct raft_configuration *conf)
{
    unsigned n = 0;
    for (unsigned i = 0; i < conf->n; i++)
        n += conf->servers[i].role == RAFT_VOTER;
    return n;
}

static const struct raft_server *find_member(const struct raft_configuration *conf, raft_id id)
{
    for (unsigned i = 0; i < conf->n; i++)
        if (conf->servers[i].id == id)
            return &conf->servers[i];
    return NULL;
}

/* A removed server is told so and stops; raft itself would never tell it. */
static void stop_removed(struct sim *sim, const struct raft_configuration *conf, raft_id joining)
{
    for (raft_id id = 1; id <= sim->n_servers; id++) {
        struct sim_server *sv = &sim->servers[id];
        if (sv->removed || id == joining || find_member(conf, id) != NULL)
            continue;
        sim_server_crash(sv, "removed from the cluster");
        sv->removed = true;
    }
}

/* Carries the server that joins one step further: spare, standby, voter. True while it is busy. */
static bool advance_joining(struct sim_joiner *j, struct sim_server *leader)
{
    if (j->id == 0)
        return false;
    const struct raft_configuration *conf = &leader->boot->raft->configuration;
    const struct raft_server *member = find_member(conf, j->id);

    if (member == NULL)
        (void)sim_server_change(leader, j->id, SIM_ADD);
    else if (member->role == RAFT_SPARE)
        (void)sim_server_change(leader, j->id, RAFT_STANDBY);
    else if (member->role == RAFT_VOTER)
        j->id = 0;
    else if (healthy(leader, j->id) && voters_healthy(leader, 0))
        (void)sim_server_change(leader, j->id, RAFT_VOTER);
    return true;
}

static void start_joining(struct sim *sim, struct sim_joiner *j)
{
    if (sim->n_servers == SIM_SERVERS_MAX)
        return;
    struct sim_server *sv = sim_server_add(sim);
    sim_tell(sim, "server %llu asks to join", sv->id);
    j->id = sv->id;
    boot(sv);
}

/* Demotes a voter if the others can do without it, or removes what has been demoted. */
static void shrink(struct sim_server *leader)
{
    struct sim *sim = leader->sim;
    const struct raft_configuration *conf = &leader->boot->raft->configuration;
    const struct raft_server *m = &conf->servers[roll(sim, conf->n)];
    if (m->id == leader->id)
        return;
    if (m->role != RAFT_VOTER)
        (void)sim_server_change(leader, m->id, SIM_REMOVE);
    else if (count_voters(conf) > 3 && voters_healthy(leader, m->id))
        (void)sim_server_change(leader, m->id, RAFT_SPARE); /* and not standby: see S15 */
}

void members_by_rules(struct sim *sim, struct sim_joiner *j, bool quiet)
{
    struct sim_server *leader = sim_leader(sim);
    if (leader == NULL || leader->boot->change_pending)
        return;
    const struct raft *r = leader->boot->raft;
    if (r->configuration_uncommitted_index != 0 || r->leader_state.promotee_id != 0 ||
        shim_log_term(&r->log, r->commit_index) != r->current_term)
        return; /* busy, or so new that it does not know what is committed */
    stop_removed(sim, &r->configuration, j->id);
    if (quiet || advance_joining(j, leader))
        return;
    unsigned voters = count_voters(&r->configuration);
    bool grow = voters < 3 || (voters < 6 && roll(sim, 2) == 0);
    if (voters % 2 == 1 && roll(sim, 4) != 0)
        return; /* odd is where we rest */
    if (grow)
        start_joining(sim, j);
    else
        shrink(leader);
}

void members_by_accident(struct sim *sim)
{
    struct sim_server *leader = &sim->servers[1 + roll(sim, sim->n_servers)];
    if (leader->removed || !sim_server_leads(leader))
        return;
    const struct raft_configuration *conf = &leader->boot->raft->configuration;
    raft_id id = 1 + roll(sim, sim->n_servers);
    static const int changes[] = {RAFT_VOTER, RAFT_VOTER, RAFT_STANDBY, RAFT_SPARE, SIM_REMOVE};
    int what = changes[roll(sim, ARRAY_SIZE(changes))];
    if (find_member(conf, id) == NULL)
        what = SIM_ADD;
    else if (count_voters(conf) == 1 && find_member(conf, id)->role == RAFT_VOTER)
        return; /* nobody could lead: not even an accident does that */
    (void)sim_server_change(leader, id, what);
    if (sim->n_servers < SIM_SERVERS_MAX && roll(sim, 20) == 0)
        boot(sim_server_add(sim));
}
