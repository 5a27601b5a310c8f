/* shim_state.h - the inside of a raft_shim: what its files share, and nobody else includes.
 *
 *     raft_shim.c     what passes between raft and the inner raft_io, and when a rule is asked
 *     shim_rules.c    the rules S1 to S18, but for
 *     shim_config.c   S9: which configuration is in force
 *     shim_window.c   how much a leader sends to one follower
 *
 * A rule is a function that looks at raft and at this state and answers, or puts right one thing.
 * The comment at each function names the defect of libraft 0.15 that it cures. */
#ifndef MANAGER_RAFT_SHIM_STATE_H
#define MANAGER_RAFT_SHIM_STATE_H

#include <stdbool.h>

#include "manager/raft/shim/raft_shim.h"
#include "manager/raft/shim/shim_history.h"

/* On whose behalf raft writes or answers: the AppendEntries or InstallSnapshot that it is working
 * on now, or that a finished write came from. */
struct origin {
    bool active;
    bool async;       /* the write has completed, the message itself was handled earlier */
    raft_term term;   /* of the leader that sent it */
    raft_index match; /* what that leader may conclude from its success */
};

/* What was last reported through on_state. */
struct seen {
    int state;
    raft_term term;
    raft_id leader;
    raft_index commit_index, configuration_index, configuration_uncommitted_index;
};

struct pending_put {
    struct raft_io_snapshot_put req;
    struct raft_io_snapshot_put *raft_req; /* NULL when no snapshot is being written */
    raft_io_snapshot_put_cb raft_cb;
    struct origin origin;
    bool install; /* from a leader, replaces the log; else our own */
    struct shim_config config;
};

struct raft_shim {
    struct raft_io outer;
    struct raft_io *inner;
    struct raft *raft;
    struct raft_shim_options options;
    struct raft_shim_metrics metrics;

    raft_io_tick_cb raft_tick;
    raft_io_recv_cb raft_recv;
    raft_io_close_cb raft_closed;

    bool failed;  /* S11 struck */
    bool closing; /* writes may fail with RAFT_CANCELED now */
    struct origin origin;
    struct pending_put put;
    struct seen seen;

    struct raft_barrier barrier; /* S3 */
    bool barrier_pending;
    raft_term hidden_term;  /* S3: in which a match was hidden, until we have asked again */
    raft_term barrier_term; /* of the last leadership for which a barrier was appended */

    bool withholds_snapshot;      /* the one that raft is about to send */
    bool truncated_while_writing; /* S7 */
    struct raft_message *held;    /* S7: an InstallSnapshot, owned with its address */

    raft_index next_index; /* S9: of the next entry that raft will append */
    struct shim_history history;
    bool config_in_doubt; /* S9: raft may have put an older one in force */
};

/* Whether rule S<n> is on: always, but in tests. */
static inline bool shim_rule(const struct raft_shim *s, int n)
{
    return (s->options.disabled_rules & RAFT_SHIM_RULE(n)) == 0;
}

/* ---- shim_rules.c ---- */

void shim_s11_fail_stop(struct raft_shim *s, const char *what, int rv);
bool shim_s1_is_padded(struct raft_shim *s, const struct raft_entry entries[], unsigned n);
void shim_s3_append_barrier(struct raft_shim *s);
void shim_s3_hide_old_matches(struct raft_shim *s, struct raft_append_entries_result *m);
void shim_s3_ask_again(struct raft_shim *s);
void shim_s3_resend_at_once(struct raft_shim *s, raft_id from,
                            const struct raft_append_entries_result *m);
bool shim_s4_say_what_matches(struct raft_shim *s, struct raft_append_entries_result *m);
bool shim_s5_has_someone_to_answer(const struct raft_shim *s);
bool shim_s6_installing(const struct raft_shim *s);
bool shim_s7_must_drop_entries(const struct raft_shim *s, const struct raft_append_entries *m);
bool shim_s7_must_hold_snapshot(const struct raft_shim *s);
void shim_s10_tell_real_term(const struct raft_shim *s, struct raft_request_vote_result *m);
void shim_s12_raise_term_of_only_voter(struct raft_shim *s);
int shim_s12_load_raised_term(struct raft_shim *s, raft_term *term, raft_id *voted_for);
bool shim_s12_ignore_timeout_now(const struct raft_shim *s);
void shim_s13_split_batches(struct raft_shim *s, struct raft_entry entries[], size_t n);
void shim_s16_forget_silent_leader(struct raft_shim *s);
bool shim_s17_has_voted(const struct raft_shim *s, const struct raft_request_vote *m);
int shim_s14_is_asked(struct raft_shim *s);
void shim_s14_is_asked_no_more(struct raft_shim *s, int role);
void shim_s15_send_spare_nothing(const struct raft_shim *s, raft_id to,
                                 struct raft_append_entries *m);
void shim_s18_probe_further_back(const struct raft_shim *s, raft_id from,
                                 struct raft_append_entries_result *m);

/* ---- shim_window.c ---- */

/* True if this AppendEntries is too long and must not be sent; what fits was sent in its place. */
bool shim_window_shorten(struct raft_shim *s, const struct raft_message *message);

/* ---- shim_config.c ---- */

void shim_s9_settle(struct raft_shim *s);
void shim_s9_roll_back(struct raft_shim *s, raft_index truncated_from);
void shim_s9_note(struct raft_shim *s, raft_index first, const struct raft_entry entries[],
                  size_t n);
void shim_s9_correct_own_snapshot(struct raft_shim *s);
void shim_s9_started(struct raft_shim *s);

#endif
