/* volume_wait.c - see volume_wait.h. */
#include "manager/store/volumes/volume_wait.h"
#include "manager/store/volumes/fence.h"

#include "common/mem.h"
#include "common/text/units.h"
#include "manager/store/volumes/volume_choice.h"
#include "manager/store/volumes/volume_group.h"
#include "manager/store/volumes/volume_recovery.h"
#include "manager/store/volumes/volume_standby.h"

/* A release gives up all that the task has on the node, so a copy of any of those counts. */
static char *advice_for_task(const struct store *s, const struct volume_reports *reports,
                             const struct task *t, const VolumeRecord *r, const char *name,
                             struct id node)
{
    CLEANUP(volume_uses_done) struct volume_uses uses = volume_uses_of(s, t);
    char *advice = volume_choice_advice(s, reports, r, name, node);
    for (size_t i = 0; i < uses.n && advice == NULL; i++) {
        const char *other = uses.v[i].name;
        const VolumeRecord *its = volume_record(s, other);
        if (strcmp(other, name) != 0 &&
            id_equal(volume_home(s, its, store_task_service(s, t), t->slot, other), node))
            advice = volume_choice_advice(s, reports, its, other, node);
    }
    return advice;
}

/* Adds how the task can go on without its copy on `node`, the way that loses least first. */
static void add_ways_out(struct buf *out, const struct store *s,
                         const struct volume_reports *reports, const struct task *t,
                         const VolumeRecord *r, const char *name, struct id node)
{
    const struct service *svc = store_task_service(s, t);
    int64_t failover_ns = volume_failover_ns(svc);
    const struct service *slowest =
        volume_standby_slowest_user(s, reports, name, volume_copy_on(r, node));
    if (slowest != NULL && volume_failover_ns(slowest) > failover_ns) {
        buf_adds(out, "another service shares the standby, and its " VOLUME_FAILOVER_LABEL
                      " is longer or never; ");
    } else if (failover_ns != VOLUME_FAILOVER_NEVER) {
        CLEANUP(freep) char *limit = units_duration_text(failover_ns);
        buf_addf(out, "the limit is %s; ", limit);
        if (standby_awaits_fence(s, volume_copy_on(r, node)))
            buf_adds(out, "the standby takes over by itself only once the task is fenced; ");
    }
    volume_recovery_caution(s, reports, name, node, out);
    bool can_release = store_has_level(s, STORE_LEVEL_VOLUMES);
    CLEANUP(freep)
    char *advice = can_release ? advice_for_task(s, reports, t, r, name, node) : NULL;
    if (advice != NULL)
        buf_adds(out, advice);
    else if (can_release)
        buf_addf(out, "to start elsewhere without its data, run: swarm volume release %s", name);
    else
        buf_addf(out,
                 "to start elsewhere without its data, run: swarm service update --label-add "
                 "%s=0s %s",
                 VOLUME_FAILOVER_LABEL, svc->o->spec->name);
}

char *volume_wait_for_node(const struct store *s, const struct volume_reports *reports,
                           const struct task *t, const VolumeRecord *r, const char *name,
                           struct id node)
{
    const struct node *n = store_node(s, node);
    const char *host = volume_node_name(s, r, node);
    const char *state = n == NULL                ? "was removed"
                        : n->o->left             ? "has left the swarm"
                        : volume_node_is_lost(n) ? "is down"
                                                 : "is not ready";
    struct buf out = {0};
    if (n == NULL && strcmp(host, volume_node_name(s, NULL, node)) == 0) { /* it has no name */
        buf_addf(&out, "waiting for node %s, which holds volume %s and is not in the swarm; ",
                 id_text(node).s, name);
    } else {
        buf_addf(&out, "waiting for node %s, which holds volume %s and %s; ", host, name, state);
    }
    add_ways_out(&out, s, reports, t, r, name, node);
    return buf_steal_str(&out);
}

char *volume_wait_for_missing(const struct store *s, const struct volume_reports *reports,
                              const struct task *t, const VolumeRecord *r, const char *name,
                              struct id node)
{
    struct buf out = {0};
    buf_addf(&out, "no suitable node (volume %s is no longer on node %s); ", name,
             volume_node_name(s, r, node));
    add_ways_out(&out, s, reports, t, r, name, node);
    return buf_steal_str(&out);
}

char *volume_wait_for_move(const struct store *s, const struct volume_reports *reports,
                           const VolumeRecord *r, const char *name, struct id source)
{
    const VolumeMove *move = volume_move_from(r, source);
    CLEANUP(freep)
    char *progress = reports != NULL ? volume_move_progress(s, reports, name, source, move) : NULL;
    return xasprintf("%s volume %s from %s to %s%s%s", move->is_stuck ? "cannot move" : "moving",
                     name, volume_node_name(s, r, source),
                     volume_node_name(s, r, field_id(move->target)), progress != NULL ? ": " : "",
                     progress != NULL ? progress : "");
}

static char *error_text(const struct store *s, const struct volume_reports *reports,
                        const char *name, const VolumeMove *move, const VolumeMoveStatus *status)
{
    struct id target = field_id(move->target);
    if (status->is_failed && !move->sets_aside && move->service[0] != '\0' &&
        volume_reports_find(reports, target, name, NODE_VOLUME__STATE__CURRENT) != NULL)
        return xasprintf("%s; to set that volume aside, run: swarm volume move --force %s %s",
                         status->error, name, volume_node_name(s, NULL, target));
    return xstrdup(status->error);
}

char *volume_move_progress(const struct store *s, const struct volume_reports *reports,
                           const char *name, struct id source, const VolumeMove *move)
{
    struct id target = field_id(move->target), id = field_id(move->id);
    bool is_commit = move->step == VOLUME_MOVE__STEP__COMMIT;
    if (volume_node_is_lost(store_node(s, target)))
        return xasprintf("node %s is down", volume_node_name(s, NULL, target));
    if (!is_commit && volume_node_is_lost(store_node(s, source))) {
        const VolumeRecord *r = volume_record(s, name);
        CLEANUP(freep) char *advice = volume_choice_advice(s, reports, r, name, source);
        struct buf out = {0};
        buf_addf(&out, "node %s is down; ", volume_node_name(s, r, source));
        volume_recovery_caution(s, reports, name, source, &out);
        if (advice != NULL)
            buf_adds(&out, advice);
        else
            buf_addf(&out, "to start without the data, run: swarm volume release %s", name);
        return buf_steal_str(&out);
    }
    const VolumeMoveStatus *sent = volume_reports_status(reports, source, id, move->step);
    const VolumeMoveStatus *got = volume_reports_status(reports, target, id, move->step);
    if (sent != NULL && sent->error[0] != '\0')
        return xstrdup(sent->error);
    if (got != NULL && got->error[0] != '\0')
        return error_text(s, reports, name, move, got);
    if (move->step != VOLUME_MOVE__STEP__COPY)
        return xstrdup(is_commit ? "committing" : "copying the last changes");
    const char *user = volume_blocking_user(s, reports, name, source);
    if (got != NULL && got->is_done && user != NULL)
        return xasprintf("waiting for container %s, which uses it, to stop", user);
    if (got == NULL || got->bytes_total == 0)
        return xstrdup("copying");
    CLEANUP(freep) char *done = units_size_text((int64_t)(got->bytes_done & INT64_MAX));
    CLEANUP(freep) char *total = units_size_text((int64_t)(got->bytes_total & INT64_MAX));
    return xasprintf("copied %s of %s", done, total);
}

/* Of several moves, one that is not done with its step tells more. */
static char *progress_of_task(const struct store *s, const struct volume_reports *reports,
                              const struct task *t)
{
    const struct service *svc = store_task_service(s, t);
    CLEANUP(volume_uses_done) struct volume_uses uses = volume_uses_of(s, t);
    char *text = NULL;
    for (size_t i = 0; i < uses.n; i++) {
        const char *name = uses.v[i].name;
        const VolumeRecord *r = volume_record(s, name);
        struct id home = volume_home(s, r, svc, t->slot, name);
        const VolumeMove *move = volume_move_from(r, home);
        if (move == NULL)
            continue;
        free(text);
        text = volume_wait_for_move(s, reports, r, name, home);
        const VolumeMoveStatus *got =
            volume_reports_status(reports, field_id(move->target), field_id(move->id), move->step);
        if (got == NULL || !got->is_done)
            break;
    }
    return text;
}

char *volume_wait_of_task(const struct store *s, const struct volume_reports *reports,
                          const struct task *t)
{
    if (t->desired > TASK_STATE__COMPLETE || task_state_is_over(task_state(t)))
        return NULL;
    if (t->state < TASK_STATE__ASSIGNED)
        return progress_of_task(s, reports, t);
    if (!volume_node_is_lost(store_node(s, t->node_id)))
        return NULL;
    CLEANUP(freep) char *name = task_held_volume(s, t);
    if (name == NULL)
        return NULL;
    return volume_wait_for_node(s, reports, t, volume_record(s, name), name, t->node_id);
}
