/* membership.c - see membership.h. */
#include "manager/raft/membership.h"

#include <inttypes.h>
#include <stdio.h>

void member_address(uint64_t raft_id, char out[32])
{
    snprintf(out, 32, "node:%016" PRIx64, raft_id);
}

static struct member_step step(enum member_act act, const struct member *m, const char *why)
{
    return (struct member_step){act, m != NULL ? m->raft_id : 0, why};
}

bool member_quorum_without(const struct member *members, size_t n, uint64_t leaving)
{
    size_t voters = 0, healthy = 0;
    for (size_t i = 0; i < n; i++) {
        if (members[i].role != MEMBER_VOTER || members[i].raft_id == leaving)
            continue;
        voters++;
        healthy += members[i].healthy;
    }
    return voters > 0 && healthy >= voters / 2 + 1;
}

static bool is_ready_standby(const struct member *m)
{
    return m->role == MEMBER_STANDBY && m->wanted && m->healthy && m->caught_up;
}

bool member_may_leave(const struct member *members, size_t n, uint64_t leaving)
{
    size_t voters = 0, healthy = 0;
    bool has_standby = false;
    for (const struct member *m = members; m < members + n; m++) {
        if (m->raft_id == leaving || !m->wanted)
            continue;
        voters += m->role == MEMBER_VOTER;
        healthy += m->role == MEMBER_VOTER && m->healthy;
        has_standby |= is_ready_standby(m);
    }
    size_t promoted = has_standby && voters % 2 == 0; /* as next_count() will do */
    return 2 * (healthy + promoted) > voters + promoted;
}

/* Older managers first, so that all leaders choose alike. */
static bool is_older(const struct member *a, const struct member *b)
{
    return a->since_ns != b->since_ns ? a->since_ns < b->since_ns : a->raft_id < b->raft_id;
}

static const struct member *healthiest_other_voter(const struct member *members, size_t n,
                                                   uint64_t self)
{
    const struct member *best = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct member *m = &members[i];
        if (m->role == MEMBER_VOTER && m->raft_id != self && m->healthy && m->wanted &&
            (best == NULL || (m->caught_up && !best->caught_up) ||
             (m->caught_up == best->caught_up && is_older(m, best))))
            best = m;
    }
    return best;
}

/* Somebody who is in and should not be. */
static struct member_step next_leave(const struct member *members, size_t n, uint64_t self)
{
    const char *waits_for = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct member *m = &members[i];
        if (m->wanted || m->role == MEMBER_ABSENT)
            continue;
        if (m->role != MEMBER_VOTER)
            return step(MEMBER_REMOVE, m, "no longer a manager");
        if (!member_quorum_without(members, n, m->raft_id)) {
            waits_for = "the remaining voters have no healthy quorum";
            continue;
        }
        if (m->raft_id != self)
            return step(MEMBER_REMOVE, m, "no longer a manager");
        const struct member *heir = healthiest_other_voter(members, n, self);
        if (heir != NULL)
            return step(MEMBER_TRANSFER, heir, "the leader is no longer a manager");
        waits_for = "no manager can take over from the leader";
    }
    return step(MEMBER_NOTHING, NULL, waits_for);
}

/* Somebody who should be in and is not, or not far enough to get the log. */
static struct member_step next_enter(const struct member *members, size_t n)
{
    const char *waits_for = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct member *m = &members[i];
        if (!m->wanted || (m->role != MEMBER_ABSENT && m->role != MEMBER_SPARE))
            continue;
        if (!m->healthy)
            waits_for = "a new manager cannot be reached";
        else if (m->role == MEMBER_ABSENT)
            return step(MEMBER_ADD, m, "new manager");
        else
            return step(MEMBER_TO_STANDBY, m, "new manager");
    }
    return step(MEMBER_NOTHING, NULL, waits_for);
}

static const struct member *oldest_ready_standby(const struct member *members, size_t n,
                                                 size_t *ret_ready)
{
    const struct member *best = NULL;
    *ret_ready = 0;
    for (size_t i = 0; i < n; i++) {
        const struct member *m = &members[i];
        if (!is_ready_standby(m))
            continue;
        (*ret_ready)++;
        if (best == NULL || is_older(m, best))
            best = m;
    }
    return best;
}

/* The voter to step back when their number is even: the unhealthy first, then the youngest. */
static const struct member *voter_to_step_back(const struct member *members, size_t n,
                                               uint64_t self)
{
    const struct member *best = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct member *m = &members[i];
        if (m->role != MEMBER_VOTER || !m->wanted || m->raft_id == self)
            continue;
        if (best == NULL || (best->healthy && !m->healthy) ||
            (best->healthy == m->healthy && is_older(best, m)))
            best = m;
    }
    return best;
}

/* The number of voters: odd, and as large as the number of managers allows. */
static struct member_step next_count(const struct member *members, size_t n, uint64_t self)
{
    size_t managers = 0, voters = 0, staying = 0, ready;
    for (size_t i = 0; i < n; i++) {
        bool votes = members[i].role == MEMBER_VOTER;
        managers += members[i].wanted;
        voters += votes;
        staying += votes && members[i].wanted;
    }
    const struct member *standby = oldest_ready_standby(members, n, &ready);
    size_t target = managers % 2 == 1 ? managers : managers - 1;
    size_t needed = staying % 2 == 1 ? 2 : 1; /* standbys that lead to the next odd number */

    if (staying < target) {
        if (ready < needed)
            return step(MEMBER_NOTHING, NULL, "new managers are still catching up");
        return step(MEMBER_TO_VOTER, standby, "caught up");
    }
    if (voters > target && voters % 2 == 0) {
        const struct member *m = voter_to_step_back(members, n, self);
        if (m != NULL && member_quorum_without(members, n, m->raft_id))
            return step(MEMBER_TO_SPARE, m, "an even number of voters adds no fault tolerance");
        return step(MEMBER_NOTHING, NULL, "the remaining voters have no healthy quorum");
    }
    return step(MEMBER_NOTHING, NULL, NULL);
}

struct member_step member_next(const struct member *members, size_t n, uint64_t self)
{
    struct member_step leave = next_leave(members, n, self);
    if (leave.act != MEMBER_NOTHING)
        return leave;
    struct member_step enter = next_enter(members, n);
    if (enter.act != MEMBER_NOTHING)
        return enter;
    struct member_step count = next_count(members, n, self);
    if (count.act != MEMBER_NOTHING || count.why != NULL)
        return count;
    return leave.why != NULL ? leave : enter;
}

enum member_role member_first_role(const struct member *m, const struct member_step *next)
{
    if (m->role == MEMBER_ABSENT)
        return MEMBER_ABSENT;
    bool is_growing =
        next->act == MEMBER_ADD || next->act == MEMBER_TO_STANDBY || next->act == MEMBER_TO_VOTER;
    if (is_growing || (m->role == MEMBER_STANDBY && !(m->healthy && m->caught_up)))
        return MEMBER_SPARE;
    return m->role;
}
