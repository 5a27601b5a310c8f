/* membership.h - which one change of raft's configuration comes next.
 *
 * The store says which nodes should be managers; raft's configuration says who is in and in which
 * role. This decides the next single step between the two. The raft node carries it out, one at a
 * time, and asks again: a serial queue whose items are computed when they are due, so that a step
 * that was lost with a leader is simply found again by the next one.
 *
 * A manager enters as spare (gets nothing), standby (gets the log), voter; it leaves in one step.
 *
 *   - The number of voters is odd: of four managers one stays standby, of two one. A second voter
 *     would make the loss of either fatal; a standby makes the loss of one harmless.
 *   - From one voter to three goes through two, so it begins only when two standbys are ready.
 *   - A voter steps back to spare, and from there to standby. A spare gets nothing, so that it does
 *     not learn of its own step back before that is committed; if it did, and the leader died, it
 *     would not stand itself and would refuse its vote to all whose log is shorter.
 *   - Voters that must leave do not count: if nobody would remain, others become voters first.
 *   - A voter goes only if those who remain have a healthy majority among themselves.
 *   - The leader does not remove itself: it hands leadership over, and the next one does, a little
 *     later (members.c).
 *
 * Sources: Raft thesis 4.1 (one server at a time), 4.2.3; dqlite's roles. */
#ifndef MANAGER_RAFT_MEMBERSHIP_H
#define MANAGER_RAFT_MEMBERSHIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What raft's configuration has for an address ("node:<id>"): where the server really is, the
 * transport finds out. */
void member_address(uint64_t raft_id, char out[32]);

/* libraft's numbers: RAFT_STANDBY, RAFT_VOTER, RAFT_SPARE. */
enum member_role { MEMBER_STANDBY = 0, MEMBER_VOTER = 1, MEMBER_SPARE = 2, MEMBER_ABSENT = 3 };

/* One server that is in raft's configuration, or should be. */
struct member {
    uint64_t raft_id;
    enum member_role role; /* as raft has it now; MEMBER_ABSENT: not in */
    bool wanted;           /* the store wants it to be a manager */
    bool healthy;          /* has taken the log within the last few heartbeats */
    bool caught_up;        /* its log is close behind ours */
    int64_t since_ns;      /* when its node was created: the youngest stays standby */
};

enum member_act {
    MEMBER_NOTHING,    /* all is as it should be, or must wait: `why` tells for what */
    MEMBER_ADD,        /* raft_add: as spare */
    MEMBER_TO_STANDBY, /* raft_assign */
    MEMBER_TO_VOTER,   /* raft_assign */
    MEMBER_TO_SPARE,   /* raft_assign: a voter steps back */
    MEMBER_REMOVE,     /* raft_remove */
    MEMBER_TRANSFER,   /* raft_transfer to raft_id, then the new leader goes on */
};

struct member_step {
    enum member_act act;
    uint64_t raft_id;
    const char *why; /* a static text for the log; NULL if all is as it should be */
};

/* The next step, seen by the leader `self`. Pure: the same members always give the same step. */
struct member_step member_next(const struct member *members, size_t n, uint64_t self);

/* The role that the store shows for a manager that has been a spare at most, when `next` is the
 * next step. It stays a spare until it takes the log and all who can vote do: a join returns, and a
 * promoted node becomes Reachable, on that word. */
enum member_role member_first_role(const struct member *m, const struct member_step *next);

/* True if the voters other than `leaving` (0: nobody leaves) have a healthy majority among them. */
bool member_quorum_without(const struct member *members, size_t n, uint64_t leaving);
/* True if `leaving` may be demoted: the voters that stay have a quorum, counting a ready standby
 * that takes its place before it leaves. */
bool member_may_leave(const struct member *members, size_t n, uint64_t leaving);

#endif
