/* chaos.c - a random run: clients, faults and changes of membership for 60 s, quiet for 15 s.
 *
 * Each kind of trouble is an event that does something, or nothing, and comes again. The seed first
 * chooses which kinds this run has and how bad they are, so that also rare mixtures occur. */
#include <assert.h>

#include "common/mem.h"
#include "manager/raft/raft_node.h"
#include "tests/sim/alerts.h"
#include "tests/sim/cron.h"
#include "tests/sim/jobs.h"
#include "tests/sim/sim.h"
#include "tests/sim/updates.h"
#include "tests/sim/volumes.h"

#define TROUBLE_MS 60000
#define QUIET_MS   15000
#define SETTLE_MS  90000 /* a lost snapshot alone holds a manager up for 30 s */

enum membership {
    FIXED,       /* the servers of the beginning */
    BY_RULES,    /* one change after another, never on a sick cluster, voters kept odd */
    BY_ACCIDENT, /* any change at any time: only safety can be expected */
    BY_STORE,    /* managers: as manager/raft makes of it what the store says */
};

struct chaos {
    struct sim *sim;
    enum membership membership;
    bool quiet; /* the trouble is over */
    uint64_t next_request;
    uint64_t last_request_ms; /* what comes later could not be everywhere at the end */
    uint64_t crash_every_ms, cut_every_ms, break_every_ms, slow_every_ms, full_every_ms;
    uint64_t sick_every_ms, low_every_ms, operator_every_ms;
    struct sim_joiner joiner; /* by the rules */
    struct sim_swarm *swarm;  /* by the store */
};

static uint64_t roll(struct chaos *c, uint64_t bound)
{
    return sim_rng_below(&c->sim->rng, bound);
}

static uint64_t about(struct chaos *c, uint64_t mean_ms)
{
    return 1 + roll(c, 2 * mean_ms);
}

static struct sim_server *any_server(struct chaos *c)
{
    struct sim_server *sv = &c->sim->servers[1 + roll(c, c->sim->n_servers)];
    return sv->removed ? NULL : sv;
}

static void boot(struct sim_server *sv)
{
    if (!sv->up && !sv->removed && !sv->disk.full)
        sim_server_boot(sv);
}

/* ---- clients ---- */

static void on_client(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (sim->now_ms > c->last_request_ms)
        return;
    sim_after(sim, about(c, 40), NULL, on_client, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL || !sv->up || (!sim_server_leads(sv) && roll(c, 8) != 0))
        return; /* most clients know who leads */
    if (sv->boot->manager != NULL && roll(c, 4) == 0)
        manager_read(sv);
    if (sv->boot->manager != NULL && roll(c, 2) == 0)
        manager_attach(sv);
    uint64_t burst = roll(c, 8) == 0 ? 6 : 1;
    for (uint64_t i = 0; i < burst && sv->up; i++) {
        bool again = c->next_request > 1 && roll(c, 8) == 0; /* an answer got lost */
        uint64_t back = 1 + roll(c, c->next_request < 40 ? c->next_request : 40);
        uint64_t id = again && back < c->next_request ? c->next_request - back : c->next_request++;
        (void)sim_server_propose(sv, id);
    }
}

/* ---- faults ---- */

static void on_supervisor(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    sim_after(sim, about(c, 300), NULL, on_supervisor, c);
    for (unsigned id = 1; id <= sim->n_servers; id++) {
        struct sim_server *sv = &sim->servers[id];
        if (sv->up && sv->boot->raft->state == RAFT_UNAVAILABLE)
            sim_server_crash(sv, "raft has given up"); /* without S11, someone must */
        if (!sv->up && (c->quiet || roll(c, 6) == 0))
            boot(sv);
    }
}

static void on_crash(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->crash_every_ms), NULL, on_crash, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL)
        return;
    bool is_power_cut = c->membership == BY_STORE && roll(c, 8) == 0;
    for (raft_id id = 1; is_power_cut && id <= sim->n_servers; id++)
        if (sim->servers[id].up && id != sv->id) {
            sim_server_crash(&sim->servers[id], "power cut");
            boot(&sim->servers[id]);
        }
    sim_server_kill(sv);
    if (roll(c, 3) == 0)
        boot(sv);
}

static void on_cut(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->cut_every_ms), NULL, on_cut, c);
    unsigned n = sim->n_servers;
    uint64_t kind = roll(c, 4); /* heal, one way, one server, two halves */
    uint64_t side = roll(c, UINT64_C(1) << (n + 1));
    raft_id victim = 1 + roll(c, n), other = 1 + roll(c, n);
    sim_tell(sim, "the network is %s", kind == 0 ? "whole" : kind == 1 ? "cut one way" : "cut");
    for (raft_id a = 1; a <= n; a++)
        for (raft_id b = 1; b <= n; b++) {
            bool cut = (kind == 1 && a == victim && b == other) ||
                       (kind == 2 && (a == victim) != (b == victim)) ||
                       (kind == 3 && ((side >> a) & 1) != ((side >> b) & 1));
            if (cut)
                net_break(sim, a, b);
            sim->links[a][b].cut = cut;
        }
}

static void on_break(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->break_every_ms), NULL, on_break, c);
    raft_id b = 1 + roll(c, sim->n_servers), a = 1 + roll(c, sim->n_servers);
    net_break(sim, a, b);
    if (sim->options.managers && roll(c, 4) == 0)
        net_refuse(sim, a, b); /* false evidence that `a` has died */
}

static void on_slow(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->slow_every_ms), NULL, on_slow, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL)
        return;
    bool slow = roll(c, 2) == 0;
    sv->disk.latency_ms_min = slow ? 200 : 1;
    sv->disk.latency_ms_max = slow ? 2700 : 4;
}

static void on_full(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->full_every_ms), NULL, on_full, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL)
        return;
    sv->disk.full = roll(c, 3) == 0;
    sim_tell(sim, "the disk of server %llu %s", sv->id, sv->disk.full ? "is full" : "has room");
}

static void on_transfer_done(struct raft_transfer *req)
{
    CONTAINER_OF(req, struct sim_boot, transfer)->transfer_pending = false;
}

static void on_transfer(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, 8000), NULL, on_transfer, c);
    struct sim_server *sv = sim_leader(sim);
    if (sv == NULL || sv->boot->transfer_pending)
        return;
    if (sv->boot->manager != NULL) {
        raft_node_step_down(manager_node(sv));
        return;
    }
    sv->boot->transfer_pending = true;
    int rv = raft_transfer(sv->boot->raft, &sv->boot->transfer, 0, on_transfer_done);
    sv->boot->transfer_pending = rv == 0;
    if (rv == 0)
        sim_tell(sim, "server %llu gives leadership away", sv->id);
}

/* A disk on which now and then a write fails, of entries, a snapshot, a term or a vote. */
static void on_sick(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->sick_every_ms), NULL, on_sick, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL)
        return;
    sv->disk.errors_per_mille = roll(c, 2) == 0 ? (unsigned)(1 + roll(c, 60)) : 0;
    sim_tell(sim, "the disk of server %llu fails in %u of 1000 writes", sv->id,
             sv->disk.errors_per_mille);
}

/* A disk below the mark at which a manager takes no changes, or above it again. */
static void on_low(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->low_every_ms), NULL, on_low, c);
    struct sim_server *sv = any_server(c);
    if (sv == NULL)
        return;
    bool low = roll(c, 3) == 0;
    sim_tell(sim, "the disk of manager %llu is %s", sv->id, low ? "low" : "good");
    manager_set_disk_low(sv, low);
}

/* ---- membership ---- */

static void on_membership_by_rules(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    sim_after(sim, about(c, 400), NULL, on_membership_by_rules, c);
    members_by_rules(sim, &c->joiner, c->quiet);
}

static void on_membership_by_accident(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, 700), NULL, on_membership_by_accident, c);
    members_by_accident(sim);
}

static void on_swarm(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    sim_after(sim, about(c, 200), NULL, on_swarm, c);
    swarm_look(c->swarm);
}

static void on_operator(struct sim *sim, void *arg)
{
    struct chaos *c = arg;
    if (c->quiet)
        return;
    sim_after(sim, about(c, c->operator_every_ms), NULL, on_operator, c);
    swarm_operate(c->swarm);
}

/* ---- the run ---- */

static void heal(struct chaos *c)
{
    struct sim *sim = c->sim;
    c->quiet = true;
    if (sim->jobs != NULL)
        sim->jobs->quiet = true;
    if (sim->updates != NULL)
        sim->updates->quiet = true;
    if (sim->volumes != NULL)
        sim->volumes->quiet = true;
    sim_tell(sim, "all is healed");
    for (raft_id a = 1; a <= sim->n_servers; a++) {
        struct sim_disk *d = &sim->servers[a].disk;
        d->latency_ms_min = 1;
        d->latency_ms_max = 4;
        d->full = false;
        d->errors_per_mille = 0;
        if (d->low)
            manager_set_disk_low(&sim->servers[a], false);
        for (raft_id b = 1; b <= sim->n_servers; b++)
            sim->links[a][b].cut = false;
        boot(&sim->servers[a]);
    }
}

static uint64_t rate(struct chaos *c, uint64_t often_ms)
{
    return roll(c, 4) == 0 ? 0 : often_ms * (1 + roll(c, 6)); /* 0: never in this run */
}

static void choose(struct chaos *c)
{
    struct sim *sim = c->sim;
    static const enum membership kinds[] = {FIXED, FIXED, BY_RULES, BY_RULES, BY_ACCIDENT};

    c->membership = kinds[roll(c, ARRAY_SIZE(kinds))];
    if (sim->options.managers) {
        c->membership = BY_STORE;
        c->operator_every_ms = rate(c, 1000);
        c->low_every_ms = rate(c, 2500);
    }
    if (sim->options.jobs || ((sim->options.updates || sim->options.volumes) && roll(c, 3) == 0))
        sim->skew_ms_max = 20000;
    c->crash_every_ms = rate(c, 1500);
    c->cut_every_ms = rate(c, 1500);
    c->break_every_ms = rate(c, 300);
    c->slow_every_ms = rate(c, 1500);
    c->full_every_ms = rate(c, 4000);
    c->sick_every_ms = rate(c, 2500);
    sim->torn_writes = roll(c, 2) == 0;
    sim->latency_ms_max = roll(c, 4) == 0 ? 120 : 12;
    sim->election_ms = roll(c, 2) == 0 ? 500 : 300;
    /* Without it a demoted server that does not know disturbs every leader, as Raft, section 4.2.3
     * says: safe, but not quiet. */
    bool off = roll(c, 4) == 0;
    sim->pre_vote = !off || c->membership == BY_RULES;
    if (roll(c, 3) != 0) {
        sim->snapshot_threshold = (unsigned)(4 + roll(c, 60));
        sim->snapshot_trailing = (unsigned)(2 + roll(c, 60));
    }
}

static void begin(struct chaos *c, uint64_t every_ms, sim_event_fn fn)
{
    if (every_ms != 0)
        sim_after(c->sim, about(c, every_ms), NULL, fn, c);
}

static void begin_bare(struct chaos *c)
{
    struct sim *sim = c->sim;
    unsigned n = roll(c, 2) == 0 ? 3 : 5;
    for (unsigned i = 0; i < n; i++)
        sim_server_bootstrap(sim_server_add(sim), n);
    for (unsigned i = 1; i <= n; i++)
        boot(&sim->servers[i]);
    if (c->membership == BY_RULES)
        begin(c, 400, on_membership_by_rules);
    else if (c->membership == BY_ACCIDENT)
        begin(c, 700, on_membership_by_accident);
}

static void run_until_settled(struct chaos *c, uint64_t until_ms)
{
    const char *why;
    bool settled;
    while (!(settled = swarm_is_settled(c->swarm, &why)) || !oracle_has_recovered(c->sim)) {
        if (c->sim->now_ms >= until_ms)
            break;
        sim_run_until(c->sim, c->sim->now_ms + 100);
    }
    if (!settled)
        sim_end(c->sim, SIM_STUCK, "%s", why);
}

/* One manager, which others join, before anything goes wrong. */
static void begin_managers(struct chaos *c)
{
    struct sim *sim = c->sim;
    static const unsigned counts[] = {1, 2, 3, 3, 3, 4, 5, 5};
    c->swarm = swarm_new(sim, counts[roll(c, ARRAY_SIZE(counts))]);
    begin(c, 200, on_swarm);
    run_until_settled(c, sim->now_ms + SETTLE_MS);
    begin(c, c->operator_every_ms, on_operator);
    begin(c, c->low_every_ms, on_low);
}

void chaos_run(const struct sim_options *options)
{
    struct sim *sim = sim_new(options);
    struct chaos c = {.sim = sim, .next_request = 1};
    choose(&c);
    if (options->cron)
        cron_new(sim);
    if (options->managers)
        begin_managers(&c);
    else
        begin_bare(&c);

    if (options->cron)
        cron_begin(sim->cron);
    if (options->jobs)
        jobs_begin(sim);
    else if (options->updates)
        updates_begin(sim);
    else if (options->volumes)
        sim_volumes_begin(sim);
    else
        begin(&c, 40, on_client);
    if (options->alerts)
        sim_alerts_begin(sim);
    begin(&c, 300, on_supervisor);
    begin(&c, c.crash_every_ms, on_crash);
    begin(&c, c.cut_every_ms, on_cut);
    begin(&c, c.break_every_ms, on_break);
    begin(&c, c.slow_every_ms, on_slow);
    begin(&c, c.full_every_ms, on_full);
    begin(&c, c.sick_every_ms, on_sick);
    begin(&c, 8000, on_transfer);

    uint64_t end_ms = sim->now_ms + TROUBLE_MS;
    c.last_request_ms = end_ms + QUIET_MS - 2000;
    sim_run_until(sim, end_ms);
    heal(&c);
    sim_run_until(sim, end_ms + QUIET_MS);
    if (c.membership == BY_STORE)
        run_until_settled(&c, end_ms + SETTLE_MS);
    else if (c.membership != BY_ACCIDENT)
        bare_await_catch_up(sim);
    if (options->cron)
        cron_finish(sim->cron);
    else if (options->jobs)
        jobs_finish(sim, sim->now_ms + SETTLE_MS);
    if (options->volumes)
        sim_volumes_finish(sim);
    if (options->updates)
        updates_finish(sim);
    if (options->alerts)
        sim_alerts_finish(sim);
    if (options->updates || options->volumes) {
        /* The leader may have committed just now, which followers hear with a heartbeat. */
        for (int i = 0; i < 10 && !oracle_has_recovered(sim); i++)
            sim_run_until(sim, sim->now_ms + 100);
    }
    if (c.membership == BY_ACCIDENT)
        oracle_expect_acks_kept(sim);
    else
        oracle_expect_recovered(sim);
    sim_tell(sim, "%llu changes acknowledged", (unsigned long long)sim->oracle.acks);
}
