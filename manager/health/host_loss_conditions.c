/* host_loss_conditions.c - for `swarm doctor --production`: what the loss of a host would cost each
 * service. These findings only inform, so their level is "ok". See conditions.h. */
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "manager/backup/state/offsite.h"
#include "manager/health/conditions.h"
#include "manager/store/job.h"
#include "manager/store/member.h"
#include "manager/volumes/state/fence.h"
#include "manager/volumes/state/host_data.h"
#include "manager/volumes/state/volume_group.h"
#include "manager/volumes/state/volume_policy.h"
#include "manager/volumes/state/volume_standby.h"
#include "proto/message.h"

/* The complete standby of the volume's copy on `node`; NULL: it has none. */
static const NodeStandby *standby_of(const struct check *c, const char *name, struct id node)
{
    const VolumeCopy *copy = volume_copy_on(volume_record(c->store, name), node);
    return copy != NULL && c->ops->volume_reports != NULL
               ? volume_standby_of(c->store, c->ops->volume_reports(c->arg), name, copy, &node)
               : NULL;
}

/* Why no successor of `t` starts by itself when its host is lost; NULL: one does. */
static const char *why_not_replaced(const struct check *c, const struct task *t)
{
    const struct store *s = c->store;
    const RestartPolicy *restart = t->spec->spec->restart;
    CLEANUP(message_freep) Lease *lease = fence_lease(s, t->id);
    CLEANUP(freep) char *volume = task_held_volume(s, t);
    size_t voters = 0, staying = 0, others = 0;
    for (const struct node *n = NULL; (n = store_next_node(s, n)) != NULL;) {
        const bool stays = !id_equal(n->id, t->node_id) && !volume_node_is_lost(n);
        voters += n->o->membership == NODE__MEMBERSHIP__VOTER;
        staying += stays && n->o->membership == NODE__MEMBERSHIP__VOTER;
        others += stays && volume_node_suits(n, t->spec->spec) &&
                  n->o->spec->availability == NODE_SPEC__AVAILABILITY__ACTIVE;
    }
    if (others == 0 || t->slot == 0)
        return "no other node can run it";
    if (voters > 0 && staying <= voters / 2)
        return "the managers lose their quorum";
    if (task_holds_volume(s, t) && volume_policy_of(s, t).failover_ns == VOLUME_FAILOVER_NEVER)
        return "it waits for its data";
    if (volume != NULL && task_has_standby(s, t) && standby_of(c, volume, t->node_id) == NULL)
        return "its standby is not complete";
    if (lease == NULL && (task_is_sole_writer(s, t) || task_has_standby(s, t)))
        return "it has no lease, and may still be writing";
    return restart != NULL && restart->condition == RESTART_POLICY__CONDITION__NONE
               ? "its restart condition is none"
               : NULL;
}

static void add_downtime(struct buf *out, const struct check *c, const struct task *t)
{
    const char *why = why_not_replaced(c, t);
    CLEANUP(freep) char *failover = units_duration_text(volume_policy_of(c->store, t).failover_ns);
    buf_addf(out, "without %s it is down ", volume_node_name(c->store, NULL, t->node_id));
    if (why != NULL)
        buf_addf(out, "until someone acts (%s)", why);
    else if (task_holds_volume(c->store, t))
        buf_addf(out, "until it fails over after %s", failover);
    else
        buf_addf(out, "for %s, until it is replaced",
                 task_is_sole_writer(c->store, t) ? "about 35 s" : "some seconds");
}

/* `backed_up`: the volumes and host directories of the last off-site backup. */
static void add_lost_data(struct buf *out, const struct check *c, const char *name, struct id node,
                          const json_t *backed_up)
{
    const NodeStandby *row = standby_of(c, name, node);
    const char *taken_at = NULL;
    for (size_t i = 0; i < json_array_size(backed_up); i++)
        if (strcmp(json_str(json_array_get(backed_up, i), "Name"), name) == 0)
            taken_at = json_str(json_array_get(backed_up, i), "TakenAt");
    if (row != NULL)
        buf_addf(out, "the writes to %s since its standby's copy (%.19sZ)", name,
                 time_rfc3339(row->taken_ns).s);
    else if (taken_at != NULL)
        buf_addf(out, "the writes to %s since its last backup (%.19sZ)", name, taken_at);
    else
        buf_addf(out, "all data in %s", name);
}

static void add_lost_mounts(struct buf *out, const struct check *c, const struct task *t)
{
    const ContainerSpec *container = t->spec->spec->container;
    CLEANUP(offsite_freep) Offsite *o = offsite_read(c->store);
    CLEANUP(json_decrefp) json_t *backups = o != NULL ? json_loads(o->backups, 0, NULL) : NULL;
    for (size_t i = 0; container != NULL && i < container->n_mounts; i++) {
        CLEANUP(host_mount_done) struct host_mount m = host_mount_of_task(c->store, t, i);
        if (host_mount_storage(&m, t->node_id) != STORAGE_LOCAL)
            continue;
        buf_adds(out, out->len > 0 ? ", and " : "");
        add_lost_data(out, c, m.name != NULL ? m.name : m.mount->target, t->node_id,
                      json_get(json_array_get(backups, 0), "Volumes"));
    }
    if (t->mounts != TASK_STATUS__MOUNTS__UNKNOWN && !task_is_stateless(c->store, t) &&
        !task_may_have_data(c->store, t))
        buf_adds(out, "all data in its image's anonymous volumes");
}

/* One task stands for all: the others have the same mounts. */
void advise_host_loss(struct check *c)
{
    const struct task *first = NULL;
    bool is_spread = false;
    for (const struct task *t = store_service_tasks(c->store, c->service); t != NULL && !is_spread;
         t = store_next_of_service(c->store, t)) {
        if (t->desired != TASK_STATE__RUNNING || !task_is_ready(t) ||
            task_is_on_down_node(c->store, t))
            continue;
        first = first != NULL ? first : t;
        is_spread = !id_equal(t->node_id, first->node_id);
    }
    if (first == NULL || spec_is_job(c->service->o->spec))
        return;
    CLEANUP(buf_done) struct buf text = {0}, data = {0};
    add_lost_mounts(&data, c, first);
    const ContainerSpec *container = first->spec->spec->container;
    const bool is_cluster = spec_has_members(c->service->o->spec) ||
                            (container != NULL && container->primary_check != NULL);
    if (is_spread)
        buf_addf(&text, "its tasks on the other hosts serve%s",
                 is_cluster ? ", if their cluster fails over to them" : "");
    else
        add_downtime(&text, c, first);
    if (data.len > 0)
        buf_addf(&text, "; %sit loses %s", is_spread ? "unless they replicate the data, " : "",
                 buf_str(&data));
    CLEANUP(freep) char *prefix = xasprintf("%s: ", c->service->o->spec->name);
    check_passes(c, (struct failure){.finding_prefix = prefix}, "%s", buf_str(&text));
}
