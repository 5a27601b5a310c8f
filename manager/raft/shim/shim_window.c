/* shim_window.c - flow control: how much a leader sends to one follower.
 *
 * libraft puts all that a follower lacks into one AppendEntries, and repeats it with each heartbeat
 * until it is acknowledged. Heartbeats queue behind it, and the follower copies and writes it in
 * one turn. So a message that is too long is refused, which leaves libraft's progress unchanged,
 * and its first entries are sent from here:
 *
 *     match_index             next_index
 *          |---- in flight ----|---- this message ----|---- later ----|
 *          |<------------------ window -------------->|
 *
 * A follower whose window is full is put into libraft's probe state. It then gets only heartbeats,
 * until its next acknowledgement or rejection. */
#include <assert.h>
#include <string.h>

#include "common/mem.h"
#include "manager/raft/shim/shim_message.h"
#include "manager/raft/shim/shim_state.h"

#define WINDOW_BYTES ((size_t)1024 * 1024)
#define ENTRY_BYTES  1024u /* added to each entry's length, which also bounds their number */
#define PROBE_SHARE  16    /* of the window: a probe is repeated, so it carries little */

/* A message of our own. It has copies of its entries, as the log may be compacted meanwhile. */
struct part {
    struct raft_io_send req;
    struct raft_entry entries[];
};

static size_t cost_of(const struct raft_entry *e)
{
    return e->buf.len + ENTRY_BYTES;
}

/* What is left of the window behind the entries (match, sent]. */
static size_t room_left(const struct raft_log *log, raft_index match, raft_index sent,
                        size_t window)
{
    size_t used = 0;
    for (raft_index i = match + 1; i <= sent; i++) {
        if (i <= log->offset || used >= window)
            return 0;
        used += cost_of(shim_log_entry(log, i));
    }
    return used < window ? window - used : 0;
}

static unsigned entries_within(const struct raft_append_entries *m, size_t room)
{
    unsigned n = 0;
    for (; n < m->n_entries && cost_of(&m->entries[n]) <= room; n++)
        room -= cost_of(&m->entries[n]);
    return n;
}

static unsigned entries_allowed(const struct raft_shim *s, const struct raft_progress *p,
                                const struct raft_append_entries *m)
{
    size_t window = s->options.window_bytes != 0 ? s->options.window_bytes : WINDOW_BYTES;
    unsigned at_least = p->match_index >= m->prev_log_index ? 1 : 0;
    if (m->n_entries == 1 && m->entries[0].type != RAFT_COMMAND)
        return 1; /* a new term's barrier must not wait for the window, as S3 hides matches */
    if (p->state != SHIM_PIPELINE)
        return entries_within(m, window / PROBE_SHARE) == m->n_entries ? m->n_entries : at_least;
    size_t room = room_left(&s->raft->log, p->match_index, m->prev_log_index, window);
    unsigned n = entries_within(m, room < window / 2 ? room : window / 2);
    return n > 0 ? n : at_least;
}

static void on_part_sent(struct raft_io_send *req, int status)
{
    (void)status; /* after a loss the follower rejects the next message */
    free(CONTAINER_OF(req, struct part, req));
}

static int send_part(struct raft_shim *s, const struct raft_message *whole, unsigned n)
{
    struct raft_message message = *whole;
    struct raft_append_entries *m = &message.append_entries;
    size_t bytes = 0;
    for (unsigned i = 0; i < n; i++)
        bytes += m->entries[i].buf.len;
    struct part *part = xmalloc(sizeof(*part) + n * sizeof(part->entries[0]) + bytes);
    part->req = (struct raft_io_send){0};
    uint8_t *at = (uint8_t *)&part->entries[n];
    for (unsigned i = 0; i < n; i++) {
        const struct raft_entry *e = &m->entries[i];
        memcpy(at, e->buf.base, e->buf.len);
        part->entries[i] =
            (struct raft_entry){.term = e->term, .type = e->type, .buf = {at, e->buf.len}};
        at += e->buf.len;
    }
    m->entries = n > 0 ? part->entries : NULL;
    m->n_entries = n;
    /* Behind this part the follower may have entries of an old term, which it must not commit. */
    if (m->leader_commit > m->prev_log_index + n)
        m->leader_commit = m->prev_log_index + n;
    int rv = s->inner->send(s->inner, &part->req, &message, on_part_sent);
    if (rv != 0)
        free(part);
    return rv;
}

bool shim_window_shorten(struct raft_shim *s, const struct raft_message *message)
{
    struct raft *r = s->raft;
    const struct raft_append_entries *m = &message->append_entries;
    if (m->n_entries == 0)
        return false;
    assert(r->state == RAFT_LEADER);
    unsigned i = 0;
    while (i < r->configuration.n && r->configuration.servers[i].id != message->server_id)
        i++;
    assert(i < r->configuration.n);
    struct raft_progress *p = &r->leader_state.progress[i];
    unsigned n = entries_allowed(s, p, m);
    if (n == m->n_entries)
        return false;
    if (send_part(s, message, n) != 0)
        return true;
    p->last_send = s->inner->time(s->inner);
    /* It has rejected what it once acknowledged. Otherwise this part would count as no progress. */
    if (p->match_index > m->prev_log_index)
        p->match_index = m->prev_log_index;
    if (p->state == SHIM_PIPELINE) {
        p->next_index = m->prev_log_index + 1 + n;
        p->state = n > 0 ? SHIM_PIPELINE : SHIM_PROBE;
    }
    return true;
}
