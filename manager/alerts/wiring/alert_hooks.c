/* alert_hooks.c - see alert_hooks.h. */
#include "manager/alerts/wiring/alert_hooks.h"

#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"
#include "manager/alerts/alerts.h"
#include "manager/health/state/timeline.h"
#include "manager/health/wiring/timeline_hooks.h"
#include "manager/leader/safe_mode.h"
#include "manager/parts/parts.h"
#include "manager/raft/log_tail.h"
#include "manager/raft/raft_node.h"

#define CHECK_MS 5000
#define LOOK_MS  30000

static const struct alerts_ops alerts_ops = {timeline_hooks_is_recording};

void alerting_lead(struct manager *m)
{
    if (!m->closing)
        m->alerting.leading =
            alerts_new(m->loop, m->store, m->calls, m->start.node_id, &alerts_ops, m);
}

void alerting_follow(struct manager *m)
{
    alerts_free(STEAL(m->alerting.leading));
}

/* ---- what the timeline cannot hold */

/* A manager that a recovery has superseded is nobody's trouble. */
static bool is_troubled(const struct manager *m)
{
    if (m->recovery.successor_addr != NULL)
        return false;
    if (safe_mode_cause(m->safe_mode) != NULL)
        return true;
    return m->leader != NULL ? raft_node_numbers(m->raft).refuses : !raft_node_has_quorum(m->raft);
}

static void raise_trouble(struct manager *m, const char *kind, const char *message,
                          const char *command)
{
    TimelineEntry e = TIMELINE_ENTRY__INIT;
    e.phase = TIMELINE_ENTRY__PHASE__BEGIN;
    e.level = TIMELINE_ENTRY__LEVEL__ERROR;
    e.at_ns = m->alerting.troubled_at_ns;
    e.kind = (char *)kind;
    e.message = (char *)message;
    e.command = (char *)command;
    log_warn("alerts: %s -> this manager reports it", message);
    alerts_raise(m->alerting.alone, &e);
    m->alerting.is_raised = true;
    m->alerting.was_leader = manager_leads(m);
}

/* If another manager has a leader, the swarm works and reports this node as down. Otherwise the
 * survivors report in the order of their ids: a later one in case the first cannot send. */
static void on_survey(void *arg, const json_t *report, const struct err *e)
{
    struct manager *m = arg;
    struct alerting *a = &m->alerting;
    CLEANUP(buf_done) struct buf silent = {0};
    const char *self = "";
    uint64_t rank = 0;
    size_t i = 0;
    json_t *row = NULL;
    (void)e;
    a->is_busy = false;
    if (m->closing || report == NULL || a->well_ms != 0 || a->troubled_ms == 0 ||
        manager_leads(m) || !is_troubled(m))
        return;
    json_array_foreach(json_object_get(report, "Managers"), i, row) {
        const char *name =
            json_str_exact(row, json_str_exact(row, "Hostname")[0] != '\0' ? "Hostname" : "Addr");
        if (json_is_true(json_object_get(row, "HasLeader")))
            return;
        if (json_is_true(json_object_get(row, "Self")))
            self = name;
        else if (json_object_get(row, "HasLeader") == NULL)
            buf_addf(&silent, "%s%s", silent.len > 0 ? ", " : "", name);
        else
            rank += strcmp(json_str_exact(row, "ID"), id_text(m->start.node_id).s) < 0;
    }
    if (loop_now_ms(m->loop) - a->troubled_ms < rank * ALERT_STAGGER_MS)
        return;
    CLEANUP(freep)
    char *message =
        xasprintf("the quorum is lost: manager %s %s%s. Containers keep running, but "
                  "nothing can be changed or replaced",
                  self, silent.len > 0 ? "cannot reach " : "finds no leader", buf_str(&silent));
    CLEANUP(freep) char *command = xasprintf("on %s: swarm doctor", self);
    raise_trouble(m, TIMELINE_QUORUM_LOST, message, command);
}

static void investigate(struct manager *m, const struct store *state)
{
    struct alerting *a = &m->alerting;
    if (a->alone == NULL)
        a->alone = alerts_new_alone(m->loop, m->store, m->calls, m->start.node_id, &alerts_ops, m);
    if (!alerts_load(a->alone, state)) {
        a->look_ms = UINT64_MAX; /* no receiver can be added before the trouble ends */
    } else if (safe_mode_cause(m->safe_mode) != NULL) {
        raise_trouble(m, "safe-mode", safe_mode_cause(m->safe_mode), "swarm doctor");
    } else if (m->leader == NULL) {
        a->is_busy = true;
        recovery_report_quorum(m, on_survey, m);
    } else {
        const struct node *self = store_node(m->store, m->start.node_id);
        const char *name = node_hostname_or(self, "");
        CLEANUP(freep)
        char *message = xasprintf("the disk of the leader %s is full, so nothing can be changed, "
                                  "replaced or recorded",
                                  name);
        CLEANUP(freep) char *command = xasprintf("on %s: swarm system df", name);
        raise_trouble(m, "store-full", message, command);
    }
}

static void on_replayed(void *arg, struct store *copy)
{
    struct manager *m = arg;
    m->alerting.is_busy = false;
    if (!m->closing && m->alerting.well_ms == 0 && m->alerting.troubled_ms != 0 && is_troubled(m))
        investigate(m, copy != NULL ? copy : m->store);
    store_free(copy);
}

/* After a restart without a leader, the store holds only the last snapshot. Receivers may have come
 * and gone since, so the log's tail is applied to a copy. */
static void look(struct manager *m)
{
    bool has_had_leader = raft_node_leaderless_ms(m->raft) != UINT64_MAX;
    m->alerting.look_ms = loop_now_ms(m->loop) + LOOK_MS;
    if (!has_had_leader && log_tail_replay(m->raft, on_replayed, m))
        m->alerting.is_busy = true;
    else
        investigate(m, m->store);
}

static enum trouble_end end_of_trouble(const struct manager *m)
{
    CLEANUP(timeline_entries_done)
    struct timeline_entries since = timeline_read_since(m->store, m->alerting.troubled_at_ns);
    for (size_t i = 0; i < since.n && !m->alerting.was_leader; i++)
        if (strcmp(since.v[i]->kind, TIMELINE_QUORUM_LOST) == 0)
            return TROUBLE_RECORDED;
    return TROUBLE_UNRECORDED;
}

static void on_check(struct timer *t)
{
    struct manager *m = CONTAINER_OF(t, struct manager, alerting.check);
    struct alerting *a = &m->alerting;
    uint64_t now_ms = loop_now_ms(m->loop);
    timer_start_beat(t, CHECK_MS);
    /* If one trouble turns into the other, that one is raised once it has lasted. */
    if (a->is_raised && (!is_troubled(m) || a->was_leader == manager_leads(m)))
        a->look_ms = now_ms + CHECK_MS + ALERT_TROUBLE_MS;
    if (!is_troubled(m)) {
        a->well_ms = a->well_ms != 0 ? a->well_ms : now_ms;
        if (a->is_raised && now_ms - a->well_ms < ALERT_TROUBLE_MS)
            return;
        if (a->is_raised)
            alerts_clear(a->alone, end_of_trouble(m));
        a->is_raised = false;
        a->troubled_ms = 0;
        return;
    }
    a->well_ms = 0;
    if (a->troubled_ms == 0) {
        a->troubled_ms = now_ms;
        a->troubled_at_ns = loop_wall_ns(m->loop);
        a->look_ms = now_ms + ALERT_TROUBLE_MS;
    }
    if (!a->is_busy && now_ms >= a->look_ms)
        look(m);
}

void alerting_open(struct manager *m)
{
    timer_init(&m->alerting.check, m->loop, on_check);
    timer_start_beat(&m->alerting.check, CHECK_MS);
}

void alerting_stop(struct manager *m)
{
    timer_stop(&m->alerting.check);
    alerting_follow(m);
    alerts_free(STEAL(m->alerting.alone));
}
