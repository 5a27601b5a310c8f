/* shim_quiet.c - heartbeats that need no response.
 *
 * A leader checks once per election timeout whether a quorum has responded since the last check.
 * While the log stands still, a follower's first response after a check is all that counts. The
 * leader asks with each heartbeat until it has that one, and marks the others as quiet:
 *
 *     check                                   check
 *       |  ask      quiet     quiet     quiet   |  ask       ask      quiet     quiet
 *           ^ response                                        ^ response
 *
 * The mark is a commit index of 0, which tells a follower nothing. A follower of an older release
 * responds as it does to any heartbeat. */
#include "manager/raft/shim/shim_state.h"

void shim_quiet_mark(const struct raft_shim *s, raft_id to, struct raft_append_entries *m)
{
    const struct raft *r = s->raft;

    if (m->n_entries > 0 || m->prev_log_index != r->commit_index || r->state != RAFT_LEADER)
        return;
    /* Followers learn of the last commit from the heartbeats that follow it. */
    if (s->inner->time(s->inner) - s->committed_at < r->election_timeout)
        return;
    for (unsigned i = 0; i < r->configuration.n; i++) {
        const struct raft_progress *p = &r->leader_state.progress[i];
        if (r->configuration.servers[i].id == to && p->recent_recv &&
            p->match_index == r->commit_index)
            m->leader_commit = 0;
    }
}

bool shim_quiet_is_marked(const struct raft_shim *s, const struct raft_append_entries *m)
{
    return m->n_entries == 0 && m->leader_commit == 0 && m->prev_log_index > 0 &&
           m->prev_log_index == s->raft->commit_index && m->term == s->raft->current_term;
}
