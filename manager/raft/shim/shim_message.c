/* shim_message.c - see shim_message.h. The layout of struct raft_log is that of raft.h 0.15: a ring
 * of entries, the first of which has index offset + 1. */
#include "manager/raft/shim/shim_message.h"

#include <assert.h>
#include <string.h>

static size_t entries_in(const struct raft_log *log)
{
    return log->front <= log->back ? log->back - log->front : log->size - log->front + log->back;
}

raft_index shim_log_last_index(const struct raft_log *log)
{
    return log->offset + entries_in(log);
}

const struct raft_entry *shim_log_entry(const struct raft_log *log, raft_index index)
{
    assert(index > log->offset);
    assert(index <= shim_log_last_index(log));
    return &log->entries[(log->front + (size_t)(index - log->offset - 1)) % log->size];
}

raft_term shim_log_term(const struct raft_log *log, raft_index index)
{
    if (index > log->offset && index <= shim_log_last_index(log))
        return shim_log_entry(log, index)->term;
    if (index != 0 && index == log->snapshot.last_index)
        return log->snapshot.last_term;
    return 0;
}

bool shim_log_is_referenced(const struct raft_log *log, raft_index index, raft_term term)
{
    if (log->refs == NULL)
        return false;
    const struct raft_entry_ref *ref = &log->refs[(index - 1) % log->refs_size];
    for (; ref != NULL; ref = ref->next) /* the first of a bucket stays when it is unused */
        if (ref->index == index && ref->term == term && ref->count > 0)
            return true;
    return false;
}

raft_index shim_first_conflict(const struct raft_log *log, const struct raft_append_entries *m)
{
    if (m->prev_log_index != 0 && shim_log_term(log, m->prev_log_index) != m->prev_log_term)
        return 0;
    for (unsigned i = 0; i < m->n_entries; i++) {
        raft_index index = m->prev_log_index + 1 + i;
        raft_term ours = shim_log_term(log, index);
        if (ours == 0)
            return 0;
        if (ours != m->entries[i].term)
            return index;
    }
    return 0;
}

static void free_entries(struct raft_append_entries *m)
{
    if (m->n_entries > 0)
        raft_free(m->entries[0].batch); /* one message, one batch */
    raft_free(m->entries);
    m->entries = NULL;
    m->n_entries = 0;
}

bool shim_cut_compacted(const struct raft_log *log, struct raft_append_entries *m)
{
    raft_index snapshot = log->snapshot.last_index;
    if (m->prev_log_index >= snapshot)
        return false;

    raft_index below = snapshot - m->prev_log_index;
    if (below >= m->n_entries) {
        free_entries(m);
        /* The message says nothing of what follows the snapshot here, so it must not commit it. */
        if (m->leader_commit > snapshot)
            m->leader_commit = snapshot;
    } else {
        m->n_entries -= (unsigned)below;
        memmove(m->entries, m->entries + below, m->n_entries * sizeof(*m->entries));
    }
    m->prev_log_index = snapshot;
    m->prev_log_term = log->snapshot.last_term;
    return true;
}

void shim_message_free_payload(struct raft_message *m)
{
    if (m->type == RAFT_IO_APPEND_ENTRIES) {
        free_entries(&m->append_entries);
    } else if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
        raft_configuration_close(&m->install_snapshot.conf);
        raft_free(m->install_snapshot.data.base);
    }
}
