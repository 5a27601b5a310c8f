/* oracle.c - what must hold in every run, whatever fails:
 *
 *   - the command at an index is the same on all servers, and so is the state after it;
 *   - an index that a client was told of never holds another command, and never disappears;
 *   - no term has two leaders, no server votes for two in one, and who leads has the votes of a
 *     majority of the voters that it knows;
 *   - a configuration differs by one voter at most from that before it;
 *   - whose removal is committed has no say in later terms, unless it is added again;
 *   - a repeated request id gets the answer that its first proposal got;
 *
 * of managers also:
 *
 *   - what was answered with "not done" is not done;
 *   - a linearizable read sees all that was acknowledged before it was asked for;
 *   - who begins to serve has applied all that was acknowledged in earlier terms;
 *
 * and, in runs that keep the rules of membership, 15 seconds after all faults have ended:
 *
 *   - there is a leader, and all voters have applied what it has committed. */
#include <string.h>

#include "common/mem.h"
#include "manager/raft/raft_node.h"
#include "tests/sim/sim.h"

void oracle_init(struct sim *sim)
{
    map_init(&sim->oracle.requests, 0);
}

static void grow_u64(uint64_t **p, size_t from, size_t to)
{
    *p = xreallocarray(*p, to, sizeof(**p));
    memset(*p + from, 0, (to - from) * sizeof(**p));
}

static void make_room(struct sim_oracle *o, uint64_t index)
{
    if (index < o->indices)
        return;
    size_t to = ((size_t)index + 1) * 2;
    grow_u64(&o->value, o->indices, to);
    grow_u64(&o->digest, o->indices, to);
    grow_u64(&o->acked, o->indices, to);
    o->indices = to;
}

static uint64_t value_hash(const void *bytes, size_t n)
{
    return hash_bytes(bytes, n, 0) | 1; /* never 0 */
}

void oracle_applied(struct sim_server *sv, uint64_t index, const void *bytes, size_t n,
                    uint64_t digest)
{
    struct sim *sim = sv->sim;
    struct sim_oracle *o = &sim->oracle;
    uint64_t value = value_hash(bytes, n);

    make_room(o, index);
    if (sv->applied >= index)
        sim_end(sim, SIM_UNSAFE, "server %llu applies index %llu after %llu", sv->id,
                (unsigned long long)index, (unsigned long long)sv->applied);
    sv->applied = index;
    if (o->value[index] == 0)
        o->value[index] = value;
    if (o->digest[index] == 0)
        o->digest[index] = digest;
    if (o->value[index] != value)
        sim_end(sim, SIM_UNSAFE, "server %llu applies another command at index %llu%s", sv->id,
                (unsigned long long)index, o->acked[index] != 0 ? ", which was acknowledged" : "");
    if (digest != 0 && o->digest[index] != digest)
        sim_end(sim, SIM_UNSAFE, "server %llu has another state at index %llu", sv->id,
                (unsigned long long)index);
}

static struct sim_request *request(struct sim *sim, uint64_t id)
{
    struct map *requests = &sim->oracle.requests;
    struct sim_request *r = map_get(requests, &id, sizeof(id));
    if (r == NULL) {
        r = xcalloc(1, sizeof(*r));
        map_set(requests, &id, sizeof(id), r);
    }
    return r;
}

static void told(struct sim *sim, uint64_t id, int64_t verdict)
{
    struct sim_request *r = request(sim, id);
    if (!r->answered)
        r->verdict = verdict;
    r->answered = true;
    if (r->verdict != verdict)
        sim_end(sim, SIM_UNSAFE, "request %llu was answered %lld first and %lld now",
                (unsigned long long)id, (long long)r->verdict, (long long)verdict);
}

void oracle_acked(struct sim *sim, uint64_t index, uint64_t request_id, const void *bytes, size_t n,
                  int64_t verdict)
{
    struct sim_oracle *o = &sim->oracle;
    uint64_t value = value_hash(bytes, n);

    make_room(o, index);
    o->acks++;
    if (o->value[index] != value)
        sim_end(sim, SIM_UNSAFE, "index %llu is acknowledged with a command that is not there",
                (unsigned long long)index);
    o->acked[index] = value;
    told(sim, request_id, verdict);
}

/* ---- requests to managers, which travel with others in one entry ---- */

static void check_not_done(const struct sim *sim, const struct sim_request *r, uint64_t id)
{
    if (r->index != 0 && r->may_apply == 0)
        sim_end(sim, SIM_UNSAFE, "request %llu is applied at index %llu, but not done as was said",
                (unsigned long long)id, (unsigned long long)r->index);
}

void oracle_proposed(struct sim *sim, uint64_t request_id)
{
    request(sim, request_id)->may_apply++;
}

void oracle_refused(struct sim *sim, uint64_t request_id)
{
    struct sim_request *r = request(sim, request_id);
    r->may_apply--;
    check_not_done(sim, r, request_id);
}

void oracle_carries(struct sim *sim, uint64_t index, uint64_t request_id)
{
    struct sim_request *r = request(sim, request_id);
    if (r->index == 0)
        r->index = index;
    check_not_done(sim, r, request_id);
}

void oracle_answered(struct sim_server *sv, uint64_t request_id, int64_t verdict)
{
    struct sim *sim = sv->sim;
    struct sim_oracle *o = &sim->oracle;
    uint64_t index = request(sim, request_id)->index;
    if (index == 0)
        sim_end(sim, SIM_UNSAFE, "request %llu is answered, and no server has applied it",
                (unsigned long long)request_id);
    o->acks++;
    o->acked[index] = o->value[index];
    if (index > o->last_acked) {
        o->last_acked = index;
        o->last_acked_term = sv->boot->raft->current_term;
    }
    told(sim, request_id, verdict);
}

void oracle_serves(struct sim_server *sv, uint64_t applied)
{
    const struct sim_oracle *o = &sv->sim->oracle;
    raft_term term = sv->boot->raft->current_term;
    if (o->last_acked_term < term && applied < o->last_acked)
        sim_end(sv->sim, SIM_UNSAFE,
                "server %llu serves in term %llu at index %llu, but %llu was acknowledged before",
                sv->id, term, (unsigned long long)applied, (unsigned long long)o->last_acked);
}

/* ---- elections and members ---- */

static void make_room_for_term(struct sim_oracle *o, raft_term term)
{
    if (term < o->terms)
        return;
    size_t to = (size_t)term * 2 + 16;
    o->leader = xreallocarray(o->leader, to, sizeof(*o->leader));
    o->ballots = xreallocarray(o->ballots, to, sizeof(*o->ballots));
    memset(o->leader + o->terms, 0, (to - o->terms) * sizeof(*o->leader));
    memset(o->ballots + o->terms, 0, (to - o->terms) * sizeof(*o->ballots));
    o->terms = to;
}

void oracle_voted(struct sim_server *sv, raft_term term, raft_id candidate)
{
    struct sim_oracle *o = &sv->sim->oracle;
    make_room_for_term(o, term);
    uint8_t *ballot = &o->ballots[term][sv->id];
    if (*ballot != 0 && *ballot != candidate)
        sim_end(sv->sim, SIM_UNSAFE, "server %llu votes for %u and for %llu in term %llu", sv->id,
                *ballot, candidate, term);
    *ballot = (uint8_t)candidate;
}

static bool is_in(const struct raft_configuration *conf, raft_id id)
{
    for (unsigned i = 0; i < conf->n; i++)
        if (conf->servers[i].id == id)
            return true;
    return false;
}

static bool is_voter(const struct raft_configuration *conf, raft_id id)
{
    for (unsigned i = 0; i < conf->n; i++)
        if (conf->servers[i].id == id)
            return conf->servers[i].role == RAFT_VOTER;
    return false;
}

void oracle_configured(struct sim_server *sv, const struct raft_configuration *before,
                       const struct raft_configuration *conf)
{
    unsigned differing = 0;
    for (raft_id id = 1; before != NULL && id <= sv->sim->n_servers; id++)
        differing += is_voter(before, id) != is_voter(conf, id);
    if (differing > 1)
        sim_end(sv->sim, SIM_UNSAFE, "server %llu writes a configuration that changes %u voters",
                sv->id, differing);
}

/* Somebody leads a new term: by whose votes? */
static void look_at_election(const struct sim_server *sv)
{
    const struct sim_oracle *o = &sv->sim->oracle;
    const struct raft *r = sv->boot->raft;
    raft_index written = r->configuration_uncommitted_index != 0
                             ? r->configuration_uncommitted_index
                             : r->configuration_index;
    unsigned voters = 0, votes = 0;
    for (raft_id id = 1; id <= sv->sim->n_servers; id++) {
        if (!is_voter(&r->configuration, id))
            continue;
        /* A configuration from after the removal has added it again. look_at_members() may not
         * have seen that: it is blind while each change begins as the one before is committed. */
        if (o->removed_at[id] != 0 && o->removed_at[id] >= written &&
            o->removed_in[id] < r->current_term)
            sim_end(sv->sim, SIM_UNSAFE, "server %llu leads term %llu and asks %llu, long removed",
                    sv->id, r->current_term, id);
        voters++;
        votes += o->ballots[r->current_term][id] == sv->id;
    }
    if (voters > 1 && votes <= voters / 2) /* the only one elects itself: S12 */
        sim_end(sv->sim, SIM_UNSAFE, "server %llu leads term %llu with %u votes of %u", sv->id,
                r->current_term, votes, voters);
}

/* Takes note of who is in and who is out, once it is committed. */
static void look_at_members(struct sim_server *sv)
{
    struct sim_oracle *o = &sv->sim->oracle;
    const struct raft *r = sv->boot->raft;
    if (r->configuration_uncommitted_index != 0 || r->configuration_index <= o->conf_index)
        return;
    o->conf_index = r->configuration_index;
    for (raft_id id = 1; id <= sv->sim->n_servers; id++) {
        bool in = is_in(&r->configuration, id);
        if (o->member[id] && !in) {
            o->removed_at[id] = r->configuration_index;
            o->removed_in[id] = r->current_term;
        }
        o->member[id] = in;
    }
}

void oracle_look(struct sim *sim)
{
    struct sim_oracle *o = &sim->oracle;
    for (unsigned id = 1; id <= sim->n_servers; id++) {
        struct sim_server *sv = &sim->servers[id];
        if (!sim_server_leads(sv))
            continue;
        raft_term term = sv->boot->raft->current_term;
        make_room_for_term(o, term);
        if (o->leader[term] == 0) {
            o->leader[term] = id;
            sim_tell_configuration(sv, "leads");
            look_at_election(sv);
        }
        if (o->leader[term] != id)
            sim_end(sim, SIM_UNSAFE, "servers %llu and %u both lead term %llu", o->leader[term], id,
                    term);
        look_at_members(sv);
    }
}

/* As value_hash(), of the command at an index that is in the log; 0 if it is no command. */
static uint64_t command_hash(const struct raft_log *log, uint64_t index)
{
    const struct raft_entry *e =
        &log->entries[(log->front + (size_t)(index - log->offset - 1)) % log->size];
    return e->type == RAFT_COMMAND ? value_hash(e->buf.base, e->buf.len) : 0;
}

void oracle_expect_acks_kept(struct sim *sim)
{
    const struct sim_oracle *o = &sim->oracle;
    struct sim_server *leader = sim_leader(sim);
    if (leader == NULL)
        return;
    const struct raft *r = leader->boot->raft;
    for (uint64_t index = r->log.offset + 1; index < o->indices; index++) {
        if (o->acked[index] == 0)
            continue;
        if (index > r->commit_index)
            sim_end(sim, SIM_UNSAFE, "index %llu was acknowledged, the leader has committed %llu",
                    (unsigned long long)index, r->commit_index);
        if (command_hash(&r->log, index) != o->acked[index])
            sim_end(sim, SIM_UNSAFE, "index %llu was acknowledged, the leader has something else",
                    (unsigned long long)index);
    }
}

static raft_index applied_by(const struct sim_server *sv)
{
    return sv->boot->manager != NULL ? raft_node_applied(manager_node(sv))
                                     : sv->boot->raft->last_applied;
}

/* A voter that is not there or behind; NULL if there is none. */
static const struct sim_server *laggard(struct sim *sim, const struct raft *leader)
{
    for (unsigned i = 0; i < leader->configuration.n; i++) {
        const struct raft_server *member = &leader->configuration.servers[i];
        const struct sim_server *sv = &sim->servers[member->id];
        if (member->role == RAFT_VOTER && (!sv->up || applied_by(sv) < leader->commit_index))
            return sv;
    }
    return NULL;
}

bool oracle_has_recovered(struct sim *sim)
{
    struct sim_server *leader = sim_leader(sim);
    return leader != NULL && laggard(sim, leader->boot->raft) == NULL;
}

void oracle_expect_recovered(struct sim *sim)
{
    struct sim_server *leader = sim_leader(sim);
    if (leader == NULL)
        sim_end(sim, SIM_STUCK, "no leader, though all is healed");
    oracle_expect_acks_kept(sim);

    const struct raft *r = leader->boot->raft;
    const struct sim_server *sv = laggard(sim, r);
    if (sv != NULL)
        sim_end(sim, SIM_STUCK, "server %llu is %s at %llu, the leader has committed %llu", sv->id,
                sv->up ? "left behind" : "down", applied_by(sv), r->commit_index);
}
