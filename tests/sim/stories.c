/* stories.c - stories about managers: what they promise, told by the clock. Between the lines all
 * goes its way as in a random run without faults: clients ask the leader for changes, records are
 * looked at, raft's membership follows. The oracle watches. */
#include "common/mem.h"
#include "manager/raft/compaction.h"
#include "manager/raft/raft_node_internal.h"
#include "manager/raft/shim/shim_message.h"
#include "manager/store/store.h"
#include "tests/lib/bulk.h"
#include "tests/sim/sim.h"

#define LONG_MS 60000 /* by when anything must have happened */

struct told {
    struct sim *sim;
    struct sim_swarm *swarm;
    uint64_t next_request;
    bool over; /* clients are silent, so that all can catch up */
};

/* ---- the words of a story ---- */

static void on_look(struct sim *sim, void *arg)
{
    struct told *t = arg;
    sim_after(sim, 200, NULL, on_look, t);
    swarm_look(t->swarm);
}

static void on_client(struct sim *sim, void *arg)
{
    struct told *t = arg;
    sim_after(sim, 100, NULL, on_client, t);
    struct sim_server *leader = manager_leader(sim);
    if (leader != NULL && !t->over)
        (void)sim_server_propose(leader, t->next_request++);
}

static void expect(struct told *t, bool fact, const char *words)
{
    if (!fact)
        sim_end(t->sim, SIM_STUCK, "it was expected that %s", words);
}

static void run_ms(struct told *t, uint64_t ms)
{
    sim_run_until(t->sim, t->sim->now_ms + ms);
}

static void await_settled(struct told *t)
{
    const char *why = NULL;
    uint64_t end_ms = t->sim->now_ms + LONG_MS;
    bool settled;
    do
        run_ms(t, 100); /* in any case: what was asked for last may not be written down yet */
    while (!(settled = swarm_is_settled(t->swarm, &why)) && t->sim->now_ms < end_ms);
    expect(t, settled, why != NULL ? why : "the swarm settles");
}

/* Waits until this one leads, or until another than this one does. */
static struct sim_server *await_leader(struct told *t, const struct sim_server *which, bool is_it)
{
    uint64_t end_ms = t->sim->now_ms + LONG_MS;
    for (;;) {
        struct sim_server *leader = manager_leader(t->sim);
        if (leader != NULL && (leader == which) == is_it)
            return leader;
        if (leader != NULL && is_it)
            raft_node_step_down(manager_node(leader)); /* may the other be the next */
        expect(t, t->sim->now_ms < end_ms, "the lead is taken");
        run_ms(t, 200);
    }
}

/* Changes that were acknowledged within this time. */
static uint64_t acks_within(struct told *t, uint64_t ms)
{
    uint64_t before = t->sim->oracle.acks;
    run_ms(t, ms);
    return t->sim->oracle.acks - before;
}

static struct told *begin(struct sim *sim, unsigned managers)
{
    struct told *t = xcalloc(1, sizeof(*t));
    t->sim = sim;
    t->next_request = 1;
    t->swarm = swarm_new(sim, managers);
    sim_after(sim, 100, NULL, on_look, t);
    await_settled(t);
    sim_after(sim, 100, NULL, on_client, t);
    return t;
}

static void end(struct told *t)
{
    t->over = true;
    run_ms(t, 2000);
    oracle_expect_recovered(t->sim);
}

/* ---- the stories ---- */

/* The leader's disk runs low: it hands over, and takes no changes while it is so; the others do.
 * When there is room again it can lead as before. */
static void low_disk(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *low = manager_leader(sim);
    manager_set_disk_low(low, true);
    struct sim_server *heir = await_leader(t, low, false);
    expect(t, acks_within(t, 5000) > 20, "the others take changes");
    expect(t, manager_leader(sim) == heir, "the lead stays where it is");

    manager_set_disk_low(low, false);
    (void)await_leader(t, low, true);
    expect(t, acks_within(t, 5000) > 20, "it takes changes again");
    await_settled(t);
    end(t);
}

/* All disks run low: nobody takes changes, somebody leads and answers reads, and no election
 * follows another. */
static void low_disks(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    for (raft_id id = 1; id <= sim->n_servers; id++)
        manager_set_disk_low(&sim->servers[id], true);
    run_ms(t, 5000);
    struct sim_server *leader = manager_leader(sim);
    expect(t, leader != NULL, "somebody leads");
    raft_term term = leader->boot->raft->current_term;
    expect(t, acks_within(t, 20000) == 0, "no change is taken");
    expect(t, leader->boot->raft->current_term == term, "the lead does not go round");
    manager_read(leader);
    for (raft_id id = 1; id <= sim->n_servers; id++)
        manager_set_disk_low(&sim->servers[id], false);
    expect(t, acks_within(t, 5000) > 20, "changes are taken again");
}

/* The leader's disk is full to the last byte: it stops, the others go on, and when there is room
 * it comes back by itself. */
static void full_disk(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *full = manager_leader(sim);
    full->disk.full = true;
    run_ms(t, 3000);
    expect(t, !full->up && full->failures == 1, "it has stopped");
    expect(t, acks_within(t, 5000) > 20, "the others take changes");
    full->disk.full = false;
    sim_server_boot(full);
    run_ms(t, 3000);
    end(t);
}

/* The leader is demoted: it hands over, and is removed when its clients had time to go elsewhere;
 * of the two that remain one votes. */
static void demoted_leader(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *old = manager_leader(sim);
    expect(t, swarm_demote(t->swarm, swarm_node_of(t->swarm, old->id)), "it may be demoted");
    struct sim_server *heir = await_leader(t, old, false);
    run_ms(t, 500);
    expect(t, heir->boot->raft->configuration.n == 3, "it may still hand over what it was asked");
    await_settled(t);
    expect(t, heir->boot->raft->configuration.n == 2, "two are left");
    expect(t, acks_within(t, 5000) > 20, "they take changes");
}

/* A swarm moves to a new host: the second manager joins, the first, which votes alone, is demoted.
 */
static void moved(struct sim *sim)
{
    struct told *t = begin(sim, 1);
    struct sim_server *first = manager_leader(sim);
    expect(t, swarm_promote(t->swarm, 1), "another may be promoted");
    while (!swarm_demote(t->swarm, swarm_node_of(t->swarm, first->id)))
        run_ms(t, 100); /* until the other has caught up */
    struct sim_server *heir = await_leader(t, first, false);
    await_settled(t);
    expect(t, heir->boot->raft->configuration.n == 1, "one is left");
    expect(t, acks_within(t, 5000) > 20, "it takes changes");
    end(t);
}

/* A manager is demoted and removed while it is cut off. It does not know, stands again and again
 * when it is back, and disturbs nobody. */
static void removed_unaware(struct sim *sim)
{
    struct told *t = begin(sim, 5);
    struct sim_server *leader = manager_leader(sim);
    struct sim_server *gone = &sim->servers[leader->id % 5 + 1];
    for (raft_id id = 1; id <= 5; id++)
        sim->links[gone->id][id].cut = sim->links[id][gone->id].cut = true;
    gone->unreachable = true;
    expect(t, swarm_demote(t->swarm, swarm_node_of(t->swarm, gone->id)), "it may be demoted");
    await_settled(t);
    leader = manager_leader(sim);
    raft_term term = leader->boot->raft->current_term;
    for (raft_id id = 1; id <= 5; id++)
        sim->links[gone->id][id].cut = sim->links[id][gone->id].cut = false;
    expect(t, acks_within(t, 20000) > 100, "the others take changes");
    expect(t, manager_leader(sim) == leader && leader->boot->raft->current_term == term,
           "nobody is disturbed");
    expect(t, gone->up && !sim_server_leads(gone), "it goes on, and does not lead");
}

static bool is_voter(const struct sim_server *sv, raft_id id)
{
    const struct raft_configuration *conf = &sv->boot->raft->configuration;
    for (unsigned i = 0; i < conf->n; i++)
        if (conf->servers[i].id == id)
            return conf->servers[i].role == RAFT_VOTER;
    return false;
}

static unsigned count_voters(const struct sim_server *sv)
{
    const struct raft_configuration *conf = &sv->boot->raft->configuration;
    unsigned voters = 0;
    for (unsigned i = 0; i < conf->n; i++)
        voters += conf->servers[i].role == RAFT_VOTER;
    return voters;
}

/* Waits until this leader's configuration, committed or not, has so many voters. */
static void await_voters(struct told *t, const struct sim_server *leader, unsigned voters)
{
    uint64_t end_ms = t->sim->now_ms + LONG_MS;
    while (count_voters(leader) != voters) {
        expect(t, t->sim->now_ms < end_ms, "the number of voters changes");
        run_ms(t, 1);
    }
}

/* On the way from one voter to three there are two. Both are demoted then, and the API cannot know
 * better: each has a quorum without it. The one that is left of them votes alone until the third
 * takes its place. */
static void both_demoted(struct sim *sim)
{
    struct told *t = begin(sim, 1);
    struct sim_server *first = manager_leader(sim);
    expect(t, swarm_promote(t->swarm, 1) && swarm_promote(t->swarm, 2), "two may be promoted");
    await_voters(t, first, 2);
    for (raft_id id = 1; id <= 3; id++)
        if (id == first->id || is_voter(first, id))
            expect(t, swarm_demote(t->swarm, swarm_node_of(t->swarm, id)), "it may be demoted");
    await_settled(t);
    expect(t, manager_leader(sim) != first && count_voters(manager_leader(sim)) == 1,
           "the third leads and votes alone");
    end(t);
}

/* Of two voters one steps back. The leader has told the others, not its disk, and restarts: it
 * needs the vote of the one that was to step back. */
static void forgotten_step_back(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *leader = manager_leader(sim);
    leader->disk.latency_ms_min = leader->disk.latency_ms_max = 1000;
    unsigned other = (swarm_node_of(t->swarm, leader->id) + 1) % 3;
    expect(t, swarm_demote(t->swarm, other), "another may be demoted");
    await_voters(t, leader, 2);
    await_voters(t, leader, 1);
    run_ms(t, 200);
    sim_server_crash(leader, "power cut");
    leader->disk.latency_ms_min = leader->disk.latency_ms_max = 1;
    sim_server_boot(leader);
    expect(t, count_voters(leader) == 2, "the leader has forgotten the step back");
    await_settled(t);
    end(t);
}

/* Three managers are demoted one after the other, and others promoted in their places. */
static void all_replaced(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    for (unsigned node = 0; node < 3; node++) {
        expect(t, swarm_promote(t->swarm, node + 3), "a new one may be promoted");
        await_settled(t);
        while (!swarm_demote(t->swarm, node))
            run_ms(t, 100);
        await_settled(t);
    }
    expect(t, acks_within(t, 5000) > 20, "they take changes");
    for (raft_id id = 1; id <= 3; id++)
        expect(t, !sim->servers[id].up, "the old ones have stopped");
    end(t);
}

static void power_cut(struct sim *sim)
{
    for (raft_id id = 1; id <= sim->n_servers; id++)
        if (sim->servers[id].up) {
            sim_server_crash(&sim->servers[id], "power cut");
            sim_server_boot(&sim->servers[id]);
        }
}

/* The only snapshot is of a time when the first manager was alone. */
static void old_snapshot(struct sim *sim)
{
    sim->snapshot_threshold = sim->snapshot_trailing = 20;
    struct told *t = begin(sim, 1);
    run_ms(t, 5000);
    expect(t, sim->servers[1].disk.snapshot.index != 0, "there is a snapshot");
    sim->snapshot_threshold = 100000;
    power_cut(sim);
    await_settled(t);
    for (unsigned node = 1; node <= 2; node++) {
        expect(t, swarm_promote(t->swarm, node), "a new one may be promoted");
        await_settled(t);
    }
    power_cut(sim);
    expect(t, acks_within(t, 5000) > 20, "they elect a leader, and take changes");
    end(t);
}

/* One manager is off while the other two are replaced, and knows nobody when it returns. */
static void off_meanwhile(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    sim_server_crash(&sim->servers[3], "switched off");
    run_ms(t, 5000);
    for (unsigned node = 3; node <= 4; node++)
        expect(t, swarm_promote(t->swarm, node), "a new one may be promoted");
    await_settled(t);
    for (unsigned node = 0; node <= 1; node++) {
        while (!swarm_demote(t->swarm, node))
            run_ms(t, 100);
        run_ms(t, 10000);
    }
    expect(t, !sim->servers[1].up && !sim->servers[2].up, "the old ones have stopped");
    sim->servers[3].has_no_session = true;
    sim_server_boot(&sim->servers[3]);
    await_settled(t);
    end(t);
}

/* ---- under load ---- */

#define BULK_BYTES ((size_t)200 * 1024)

/* A client that keeps changes of one size waiting at a manager, until it has sent `left` more. */
struct bulk {
    struct sim_server *leader;
    size_t bytes;
    unsigned left, done;
};

static void on_bulk_done(void *arg, int rv, const struct err *e);

static void send_bulk(struct bulk *b, unsigned count)
{
    for (; count > 0 && b->left > 0; count--, b->left--)
        store_update(manager_store(b->leader), bulk_change(manager_wall_ns(b->leader), b->bytes),
                     on_bulk_done, b);
}

static void on_bulk_done(void *arg, int rv, const struct err *e)
{
    struct bulk *b = arg;
    (void)e;
    if (rv != 0)
        return;
    b->done++;
    send_bulk(b, 1);
}

static uint64_t log_bytes(const struct sim_server *sv)
{
    const struct raft_log *log = &sv->boot->raft->log;
    uint64_t bytes = 0;
    for (raft_index i = log->offset + 1; i <= shim_log_last_index(log); i++)
        bytes += shim_log_entry(log, i)->buf.len;
    return bytes;
}

/* 20 MiB of entries come while a follower is away. The leader keeps them for it; once it is back
 * and all is quiet, everybody frees them. */
static void burst(struct sim *sim)
{
    sim->snapshot_threshold = 0;
    struct told *t = begin(sim, 3);
    struct sim_server *leader = manager_leader(sim), *away = &sim->servers[leader->id % 3 + 1];
    struct sim_server *other = &sim->servers[away->id % 3 + 1];
    sim_server_crash(away, "reboot");
    struct bulk b = {.leader = leader, .bytes = BULK_BYTES, .left = 100};
    send_bulk(&b, 4);
    run_ms(t, 20000);
    expect(t, b.done == 100, "the burst is committed");
    expect(t, log_bytes(other) <= COMPACTION_TRAILING_BYTES + BULK_BYTES,
           "a follower frees its log");
    expect(t, other->disk.first == 1, "its disk keeps what the previous snapshot needs");
    expect(t, leader->boot->raft->log.offset == 0, "the leader keeps what the absent one needs");
    sim_server_boot(away);
    run_ms(t, 10000);
    for (raft_id id = 1; id <= 3; id++)
        expect(t, log_bytes(&sim->servers[id]) <= COMPACTION_TRAILING_BYTES + BULK_BYTES,
               "all free their logs");
    expect(t, away->disk.first == 1, "the absent one needed no snapshot");
}

/* Snapshots come every few entries while the load never pauses. */
static void snapshots_under_load(struct sim *sim)
{
    sim->snapshot_threshold = 16;
    struct told *t = begin(sim, 3);
    struct sim_server *leader = manager_leader(sim);
    const struct raft_node *n = manager_node(leader);
    struct bulk b = {.leader = leader, .bytes = BULK_BYTES / 2, .left = 200};
    send_bulk(&b, 8);
    for (unsigned ms = 0; ms < LONG_MS && b.done < 200; ms++) {
        run_ms(t, 1);
        expect(t, n->frozen == NULL || n->n_bulk_in_flight == 0, "bulk waits for the encoder");
        expect(t, n->raft.last_applied - n->raft.log.snapshot.last_index < 64,
               "the load does not hold off snapshots");
    }
    expect(t, b.done == 200, "snapshots do not hold off the load");
    end(t);
}

/* Remembers how many bulk changes were done before this one. */
struct overtaker {
    const struct bulk *bulk;
    unsigned behind;
};

static void on_small_done(void *arg, int rv, const struct err *e)
{
    struct overtaker *o = arg;
    (void)e;
    if (rv == 0)
        o->behind = o->bulk->done;
}

/* A small change waits only for the entries in flight, unless the queue is its proposer's own. */
static void overtaking(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *leader = manager_leader(sim);
    t->over = true;
    run_ms(t, 1000);
    struct bulk b = {.leader = leader, .bytes = BULK_BYTES, .left = 20};
    struct bulk own = {.leader = leader, .bytes = 100, .left = 1};
    struct overtaker o = {.bulk = &b, .behind = 20};
    send_bulk(&b, 20);
    send_bulk(&own, 1);
    store_update(manager_store(leader), bulk_change(manager_wall_ns(leader), 100), on_small_done,
                 &o);
    for (unsigned ms = 0; ms < LONG_MS && own.done == 0; ms++)
        run_ms(t, 1);
    expect(t, own.done == 1 && b.done == 20, "one proposer's changes keep their order");
    expect(t, o.behind <= RAFT_NODE_IN_FLIGHT, "another's small change overtakes them");
}

static void cut_answers(struct sim *sim, const struct sim_server *leader, bool is_cut)
{
    for (raft_id id = 1; id <= sim->n_servers; id++)
        sim->links[id][leader->id].cut = is_cut;
}

/* Under load both followers are silent for longer than two election timeouts. */
static void slow_followers(struct sim *sim)
{
    struct told *t = begin(sim, 3);
    struct sim_server *leader = manager_leader(sim);
    raft_term term = leader->boot->raft->current_term;
    struct bulk b = {.leader = leader, .bytes = RAFT_NODE_SMALL_BYTES + 1, .left = UINT32_MAX};
    send_bulk(&b, 2);
    run_ms(t, 1000);
    cut_answers(sim, leader, true);
    run_ms(t, 1300);
    cut_answers(sim, leader, false);
    run_ms(t, 1000);
    expect(t, manager_leader(sim) == leader && leader->boot->raft->current_term == term,
           "the leader waits for busy followers");
    cut_answers(sim, leader, true);
    run_ms(t, 2000);
    expect(t, !sim_server_leads(leader), "it steps down if they stay silent");
}

/* ---- the leader's process dies ---- */

#define KILLS 20

static void write_now(struct told *t, struct sim_server *leader)
{
    manager_pump_all(t->sim);
    (void)sim_server_propose(leader, t->next_request++);
    manager_pump_all(t->sim);
}

static void on_restart(struct sim *sim, void *arg)
{
    (void)sim;
    sim_server_boot(arg);
}

/* Returns how long it takes until a manager serves in a term after `term`. */
static uint64_t ms_until_successor(struct told *t, raft_term term)
{
    for (uint64_t ms = 0;; ms++) {
        const struct sim_server *leader = manager_leader(t->sim);
        if (leader != NULL && leader->boot->raft->current_term > term)
            return ms;
        expect(t, ms < LONG_MS, "there is a successor");
        run_ms(t, 1);
    }
}

/* Kills the leader amid a write, so that logs differ. Its swarmd starts it again at once. */
static uint64_t kill_leader(struct told *t)
{
    run_ms(t, 2000 + sim_rng_below(&t->sim->rng, 200));
    struct sim_server *leader = manager_leader(t->sim);
    write_now(t, leader);
    run_ms(t, sim_rng_below(&t->sim->rng, 3));
    if (sim_rng_below(&t->sim->rng, 2) == 0)
        net_break(t->sim, leader->id, leader->id % t->sim->n_servers + 1);
    sim_server_kill(leader);
    sim_after(t->sim, 100 + sim_rng_below(&t->sim->rng, 50), NULL, on_restart, leader);
    return ms_until_successor(t, leader->boot->raft->current_term);
}

/* Three, five and then seven managers elect a successor early, and split no vote. */
static void killed_leader(struct sim *sim)
{
    sim->latency_ms_max = 4;
    struct told *t = begin(sim, 3);
    for (unsigned managers = 3; managers <= 7; managers += 2) {
        for (unsigned node = sim->n_servers; node < managers; node++)
            expect(t, swarm_promote(t->swarm, node), "a new one may be promoted");
        await_settled(t);
        expect(t, count_voters(manager_leader(sim)) == managers, "all vote");
        for (unsigned i = 0; i < KILLS; i++) {
            raft_term term = manager_leader(sim)->boot->raft->current_term;
            uint64_t ms = kill_leader(t);
            expect(t, ms < 200, "a successor serves long before the election timeout");
            expect(t, manager_leader(sim)->boot->raft->current_term == term + 1,
                   "one term is enough");
        }
    }
    end(t);
}

/* The successor's disk is slower than its follower's. It serves as soon as both have its barrier.
 */
static void slow_successor(struct sim *sim)
{
    sim->latency_ms_max = 1;
    struct told *t = begin(sim, 3);
    struct sim_server *old = manager_leader(sim);
    sim_server_kill(old);
    while (sim_leader(sim) == NULL) {
        for (raft_id id = 1; id <= 3; id++) {
            struct sim_disk *d = &sim->servers[id].disk;
            d->latency_ms_min = d->latency_ms_max =
                sim->servers[id].boot->raft->state == RAFT_CANDIDATE ? 30 : 1;
        }
        run_ms(t, 1);
    }
    uint64_t ms = ms_until_successor(t, old->boot->raft->current_term);
    expect(t, ms >= 25, "its disk is slow");
    expect(t, ms < 50, "it does not wait for its next heartbeat");
}

/* Only one follower acts on the evidence, as if the other ran an older release. The election comes
 * no later than without evidence. */
static void older_followers(struct sim *sim)
{
    sim->latency_ms_max = 1;
    struct told *t = begin(sim, 3);
    for (unsigned i = 0; i < KILLS; i++) {
        run_ms(t, 2000);
        struct sim_server *old = manager_leader(sim);
        const struct raft *r = sim->servers[old->id % 3 + 1].boot->raft;
        sim_server_crash(old, "crash");
        net_refuse(sim, old->id, r->id);
        run_ms(t, 10);
        const raft_time due =
            r->election_timer_start + r->follower_state.randomized_election_timeout;
        run_ms(t, 350);
        expect(t, r->state == RAFT_CANDIDATE && sim_leader(sim) == NULL, "it asks in vain");
        expect(t, r->election_timer_start + r->candidate_state.randomized_election_timeout == due,
               "its election timeout is unchanged");
        (void)ms_until_successor(t, r->current_term);
        sim_server_boot(old);
    }
    end(t);
}

/* The first `count` followers lose the leader for `ms`, and take it for dead. */
static void reject_followers(struct told *t, unsigned count, uint64_t ms)
{
    struct sim *sim = t->sim;
    struct sim_server *leader = manager_leader(sim);
    write_now(t, leader);
    run_ms(t, 5);
    for (unsigned i = 0; i < count; i++) {
        raft_id id = (leader->id + i) % sim->n_servers + 1;
        net_break(sim, leader->id, id);
        sim->links[leader->id][id].down_until_ms = sim->now_ms + ms;
        net_refuse(sim, leader->id, id);
    }
    run_ms(t, ms);
    write_now(t, leader);
}

/* A living leader stays if a minority takes it for dead, or if all do and it reconnects in time. */
static void false_evidence(struct sim *sim)
{
    sim->latency_ms_max = 4;
    struct told *t = begin(sim, 5);
    const struct sim_server *leader = manager_leader(sim);
    const raft_term term = leader->boot->raft->current_term;
    for (unsigned i = 0; i < KILLS; i++) {
        reject_followers(t, 2, 100 * (uint64_t)i);
        run_ms(t, 2000);
        t->over = true; /* without writes, heartbeats are further apart than the read lease */
        reject_followers(t, 4, 80);
        run_ms(t, 2000);
        t->over = false;
        expect(t, manager_leader(sim) == leader && leader->boot->raft->current_term == term,
               "there is no election");
    }
    end(t);
}

const struct story stories[] = {
    // clang-format off
    {"low_disk",        "a leader with little room hands over, and comes back", low_disk},
    {"low_disks",       "all have little room: no changes, and no elections", low_disks},
    {"full_disk",       "a leader without room stops, and comes back", full_disk},
    {"demoted_leader",  "a leader that is demoted hands over and leaves", demoted_leader},
    {"moved",           "the only voter is demoted, and a standby takes over", moved},
    {"removed_unaware", "who does not know that it was removed disturbs nobody", removed_unaware},
    {"both_demoted",    "two voters are demoted at once, and a third takes over", both_demoted},
    {"forgotten_step_back", "a step back is forgotten by the leader alone", forgotten_step_back},
    {"all_replaced",    "three managers are replaced one by one", all_replaced},
    {"old_snapshot",    "managers that came after the snapshot meet after a power cut", old_snapshot},
    {"off_meanwhile",   "a manager returns to managers that it has never known", off_meanwhile},
    {"burst",           "the log is kept for an absent follower, and freed afterwards", burst},
    {"snapshots_under_load", "snapshots and a steady load take turns", snapshots_under_load},
    {"overtaking",      "a small change does not wait behind bulk ones", overtaking},
    {"slow_followers",  "a loaded leader waits longer for answers, but not for ever", slow_followers},
    {"killed_leader",   "a leader's process dies, and the election comes early", killed_leader},
    {"slow_successor",  "a new leader serves once its own disk has the barrier", slow_successor},
    {"older_followers", "an early election that fails delays no ordinary one", older_followers},
    {"false_evidence",  "refused connections do not depose a leader that has a quorum", false_evidence},
    // clang-format on
};
const size_t n_stories = ARRAY_SIZE(stories);
