/* shim_message.h - what the shim does to single messages, and what it reads in libraft's log.
 *
 * Pure functions over the message and the log: no I/O, no state of their own. Memory inside
 * messages is libraft's (raft_malloc, raft_free); a message handed to raft's receive callback
 * belongs to raft, so one that the shim withholds must be freed here. */
#ifndef MANAGER_RAFT_SHIM_MESSAGE_H
#define MANAGER_RAFT_SHIM_MESSAGE_H

#include <raft.h>
#include <stdbool.h>

/* Values of raft_progress.state, which raft.h does not name. */
enum { SHIM_PROBE, SHIM_PIPELINE, SHIM_SNAPSHOT };

/* The index of the last entry in memory, or of the snapshot if there are no entries. */
raft_index shim_log_last_index(const struct raft_log *log);

/* The entry at `index`, which must be in memory. */
const struct raft_entry *shim_log_entry(const struct raft_log *log, raft_index index);

/* The term of the entry at `index`; 0 if it is not there, or was compacted away. */
raft_term shim_log_term(const struct raft_log *log, raft_index index);

/* True if a write or a send still holds the entry (index, term), in the log or truncated. */
bool shim_log_is_referenced(const struct raft_log *log, raft_index index, raft_term term);

/* The index at which raft will truncate `log` when it gets `m`; 0 if it will not, because nothing
 * conflicts or because it will refuse the message. */
raft_index shim_first_conflict(const struct raft_log *log, const struct raft_append_entries *m);

/* Cuts off the entries of `m` that lie at or before the log's snapshot: they are committed and
 * here. True if `m` was changed; it then begins at the snapshot. */
bool shim_cut_compacted(const struct raft_log *log, struct raft_append_entries *m);

/* Frees what an AppendEntries or InstallSnapshot carries; nothing for other kinds. */
void shim_message_free_payload(struct raft_message *m);

#endif
