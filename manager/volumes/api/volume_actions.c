/* volume_actions.c - what a person decides about a local volume: move it, or go on without it. */
#include "common/clock.h"
#include "common/mem.h"
#include "common/reason.h"
#include "manager/api/request/caller.h"
#include "manager/api/request/request.h"
#include "manager/api/request/scoped.h"
#include "manager/api/request/scoped_names.h"
#include "manager/rules/explained.h"
#include "manager/rules/task_walk.h"
#include "manager/volumes/api/host_release.h"
#include "manager/volumes/api/volumes.h"
#include "manager/volumes/state/volume_age.h"
#include "manager/volumes/state/volume_choice.h"
#include "manager/volumes/state/volume_group.h"
#include "manager/volumes/state/volume_standby.h"
#include "manager/volumes/state/volume_start.h"
#include "manager/volumes/state/volume_unit.h"

/* One request. */
struct volume_action {
    struct request *q;
    const struct store *store;
    const char *name;
    const VolumeRecord *record; /* may be NULL */
    struct id from, to;         /* none: not given */
    char *reason;               /* for events */
    bool awaits_report;         /* that is why it has failed */
    struct volume_edits edits;
};

static const char *host_of(const struct volume_action *st, struct id node)
{
    return volume_node_name(st->store, st->record, node);
}

/* A removed node is still known by the copy that it had. */
static int find_node(const struct volume_action *st, const char *param, struct id *ret,
                     struct err *e)
{
    const char *word = request_param(st->q, param);
    const struct node *n = NULL;
    if (word == NULL || word[0] == '\0')
        return 0;
    int rv = store_find_node(st->store, word, &n, e);
    if (rv == 0)
        *ret = n->id;
    for (size_t i = 0; rv == ERR_NOT_FOUND && st->record != NULL && i < st->record->n_copies; i++) {
        struct id node = field_id(st->record->copies[i]->node_id);
        if (strcmp(word, host_of(st, node)) == 0 || strcmp(word, id_text(node).s) == 0) {
            *ret = node;
            return 0;
        }
    }
    for (size_t i = 0; rv == ERR_NOT_FOUND && st->record != NULL && i < st->record->n_sites; i++) {
        if (strcmp(word, st->record->sites[i]->hostname) == 0) {
            *ret = field_id(st->record->sites[i]->node_id);
            return 0;
        }
    }
    return rv;
}

/* If a standby takes over, the answer says how old it is. */
static void on_done(struct request *q)
{
    const VolumeRecord *r = volume_record(q->api->store, q->word);
    for (size_t i = 0; r != NULL && i < r->n_copies; i++) {
        struct id node = field_id(r->copies[i]->node_id);
        const NodeStandby *row = volume_standby_row(volumes_reported(q), node, q->word,
                                                    field_id(r->copies[i]->promotes));
        if (row == NULL || r->copies[i]->state != VOLUME_COPY__STATE__CURRENT)
            continue;
        struct json_writer w = {0};
        jw_begin(&w, '{');
        jw_key_object(&w, "Standby");
        jw_key_string(&w, "NodeID", id_text(node).s);
        jw_key_string(&w, "Node", volume_node_name(q->api->store, r, node));
        volumes_add_age(&w, q, row);
        jw_end(&w, '}');
        jw_end(&w, '}');
        reply_json(q, 200, &w);
        return;
    }
    reply_nothing(q, 204);
}

static void run_action(struct request *q, int (*decide)(struct volume_action *st, struct err *e))
{
    if (repeat_is_answered(q, on_done))
        return;
    CLEANUP(freep) char *who = caller_name(q);
    CLEANUP(freep) char *reason = xasprintf("requested by %s", who);
    struct volume_action st = {.q = q,
                               .store = q->api->store,
                               .name = q->word,
                               .record = volume_record(q->api->store, q->word),
                               .reason = reason};
    struct err e = {0};
    volume_edits_init(&st.edits, st.store, q->api->loop);
    int rv = find_node(&st, "from", &st.from, &e);
    if (rv == 0)
        rv = volumes_check_scope(q, &e);
    if (rv == 0)
        rv = find_node(&st, "to", &st.to, &e);
    if (rv == 0)
        rv = decide(&st, &e);
    if (rv < 0) {
        if (!st.awaits_report || !request_wait(q))
            reply_error(q, &e);
    } else if (st.edits.n == 0) {
        on_done(q);
    } else {
        Change *c = change_new(loop_wall_ns(q->api->loop));
        volume_edits_commit(&st.edits, c);
        propose_choice(q, c, on_done);
    }
    volume_edits_done(&st.edits);
}

static const NodeVolume *reported_on(const struct volume_action *st, struct id node)
{
    return volume_reports_find(volumes_reported(st->q), node, st->name,
                               NODE_VOLUME__STATE__CURRENT);
}

/* ---- move */

static bool is_current_on(const struct volume_action *st, struct id node)
{
    const VolumeCopy *copy = volume_copy_on(st->record, node);
    if (copy != NULL)
        return copy->state == VOLUME_COPY__STATE__CURRENT ||
               copy->state == VOLUME_COPY__STATE__MOUNT;
    return reported_on(st, node) != NULL && !volume_is_arriving_at(st->record, node);
}

/* The only copy that services use, else the only one. */
static int find_source(struct volume_action *st, struct err *e)
{
    struct id used = {0}, any = {0};
    size_t n_used = 0, n = 0;
    for (const struct node *node = store_next_node(st->store, NULL); node != NULL;
         node = store_next_node(st->store, node)) {
        if (!is_current_on(st, node->id))
            continue;
        any = node->id;
        n++;
        if (volume_is_used_on(st->store, st->name, st->record, node->id) ||
            volume_move_from(st->record, node->id) != NULL) {
            used = node->id;
            n_used++;
        }
    }
    if (n == 0)
        return err_set(e, ERR_NOT_FOUND, "no node has a volume named %s", st->name);
    if (n > 1 && n_used != 1)
        return err_set(e, ERR_INVALID, "%zu nodes have a volume named %s: choose one with --from",
                       n, st->name);
    st->from = n_used == 1 ? used : any;
    return 0;
}

/* A move must not strand a service on a node that does not take it. */
static int check_room(const struct volume_action *st, const struct service *svc, struct err *e)
{
    const struct api *a = st->q->api;
    struct explanation x = {0};
    if (a->ops->explain == NULL ||
        !a->ops->explain(a->arg, &(struct explain_question){.svc = svc, .node = st->to}, &x))
        return 0;
    int rv = 0;
    for (size_t i = 0; i < x.n_nodes && rv == 0; i++)
        if (id_equal(x.nodes[i].node_id, st->to) && x.nodes[i].n_refusals > 0)
            rv = err_set(e, ERR_CONFLICT, "service %s uses it, and cannot run on node %s: %s",
                         svc->o->spec->name, host_of(st, st->to), x.nodes[i].refusals[0].figures);
    explanation_done(&x);
    return rv;
}

static int start_move(struct volume_action *st, struct err *e)
{
    const struct node *target = store_node(st->store, st->to);
    const NodeVolume *v = reported_on(st, st->from);
    if (volume_node_is_lost(target))
        return err_set(e, ERR_CONFLICT, "node %s is down", host_of(st, st->to));
    if (v != NULL && v->kind != NODE_VOLUME__KIND__DIRECTORY)
        return err_set(e, ERR_CONFLICT,
                       "it is a mount or belongs to a plugin; only local directories can be moved");
    CLEANUP(volume_group_done)
    struct volume_group g = {.edits = &st->edits,
                             .reports = volumes_reported(st->q),
                             .sets_aside = request_flag(st->q, "force")};
    volume_group_add(&g, st->name, st->from);
    for (size_t i = 0; i < g.n_users; i++)
        if (!scoped_sees_service(&st->q->scope, g.users[i]))
            return err_set(e, ERR_DENIED,
                           "it moves together with a volume that is in use outside this token's "
                           "scope: ask an admin");
    CLEANUP(freep) char *refusal = volume_group_source_refusal(&g, (struct id){0});
    if (refusal == NULL)
        refusal = volume_group_target_refusal(&g, target);
    if (refusal != NULL)
        return err_set(e, ERR_CONFLICT, "%s", refusal);
    for (size_t i = 0; i < g.n_users; i++)
        if (check_room(st, g.users[i], e) < 0)
            return e->code;
    VolumeMove like = VOLUME_MOVE__INIT;
    volume_group_start(&g, st->to, &like, st->reason);
    return 0;
}

static bool is_host_directory(const struct volume_action *st)
{
    for (size_t i = 0; st->record != NULL && i < st->record->n_copies; i++)
        if (st->record->copies[i]->state != VOLUME_COPY__STATE__MOUNT)
            return false;
    return st->name[0] == '/' || (st->record != NULL && st->record->n_mount_claims > 0);
}

static int decide_move(struct volume_action *st, struct err *e)
{
    if (is_host_directory(st))
        return err_set(
            e, ERR_CONFLICT,
            "%s is a mount of a host directory; only local directories in the data root can be "
            "moved: scale its service to 0, copy it, and run `swarm volume release --to NODE %s`",
            st->name, st->name);
    if (id_is_none(st->to))
        return err_set(e, ERR_INVALID, "specify the target: ?to=NODE");
    if (id_is_none(st->from) && find_source(st, e) < 0)
        return e->code;
    if (!is_current_on(st, st->from))
        return err_set(e, ERR_NOT_FOUND, "node %s has no current volume named %s",
                       host_of(st, st->from), st->name);
    const VolumeMove *move = volume_move_from(st->record, st->from);
    if (move != NULL && id_equal(field_id(move->target), st->to) &&
        (move->sets_aside || !request_flag(st->q, "force")))
        return 0;
    if (move != NULL)
        volume_edit_abort(&st->edits, field_id(move->group), "another move was requested");
    if (id_equal(st->from, st->to) || start_move(st, e) == 0)
        return 0;
    return err_wrap(e, "cannot move volume %s to node %s", st->name, host_of(st, st->to));
}

void volumes_move(struct request *q)
{
    run_action(q, decide_move);
}

/* ---- release */

static struct id home_of(const struct volume_action *st, const struct task *t, const char *name)
{
    return volume_home(st->store, volume_record(st->store, name), store_task_service(st->store, t),
                       t->slot, name);
}

static bool has_mounts(void *arg, const struct service *svc)
{
    (void)arg;
    for (const struct spec_version *v = svc->specs; v != NULL; v = v->next)
        if (v->spec->container != NULL && v->spec->container->n_mounts > 0)
            return true;
    return false;
}

/* The wanted task after `t` (NULL: the first) that uses the volume, on the node `from` if given. */
static const struct task *next_user(const struct volume_action *st, const struct task *t)
{
    const struct task_visitor with_mounts = {.wants = has_mounts};
    while ((t = task_walk_next(st->store, t, &with_mounts)) != NULL)
        if (t->desired <= TASK_STATE__COMPLETE && !task_state_is_over(task_state(t)) &&
            t->spec->spec->container != NULL && t->spec->spec->container->n_mounts > 0 &&
            task_uses_volume(st->store, t, st->name) &&
            (id_is_none(st->from) || id_equal(home_of(st, t, st->name), st->from)))
            return t;
    return NULL;
}

/* Also binds the slots that were released, or have no claim. */
static void claim_for_tasks(struct volume_action *st)
{
    for (const struct task *t = next_user(st, NULL); t != NULL; t = next_user(st, t))
        if (id_equal(home_of(st, t, st->name), st->from))
            (void)volume_edit_claim(&st->edits, st->name,
                                    store_task_service(st->store, t)->o->spec->name, t->slot,
                                    st->to);
}

/* The restore of a whole swarm hands its volumes over one by one, while no task starts. */
static int find_unit(struct volume_action *st, struct volume_unit *u, struct err *e)
{
    const Cluster *cluster = store_cluster(st->store);
    bool is_restoring = cluster != NULL && cluster->recovery != NULL &&
                        cluster->recovery->awaited_backup[0] != '\0';
    *u = (struct volume_unit){
        .edits = &st->edits, .reports = volumes_reported(st->q), .from = st->from};
    volume_unit_add(u, st->name);
    if (!request_flag(st->q, "only") && !is_restoring)
        volume_unit_grow(u);
    for (size_t i = 1; i < u->n; i++)
        if (!scoped_owns_volume(&st->q->scope, st->q->api, u->names[i]) ||
            scoped_volume_has_other_users(&st->q->scope, st->store, u->names[i]))
            return err_set(
                e, ERR_DENIED,
                "volume %s belongs with a volume outside this token's scope: ask an admin",
                st->name);
    return 0;
}

/* Makes the standby on `to` the copy of the tasks that use the one on `from`. */
static int use_standby(struct volume_action *st, const NodeStandby *row, struct err *e)
{
    CLEANUP(volume_unit_done) struct volume_unit u = {0};
    if (volumes_check_standby_scope(st->q, st->to, row, e) < 0 || find_unit(st, &u, e) < 0 ||
        volume_unit_check_standby(&u, st->to, row, e) < 0 ||
        volume_standby_promote(&st->edits, volumes_reported(st->q),
                               id_equal(st->from, st->to) ? (struct id){0} : st->from, st->to, row,
                               st->reason, e) < 0)
        return e->code;
    claim_for_tasks(st);
    return 0;
}

/* Is the node about to turn a standby into the volume? Then a repeated request changes nothing. */
static bool is_promoting(const struct volume_action *st, struct id node)
{
    const VolumeCopy *copy = volume_copy_on(volume_edits_read(&st->edits, st->name), node);
    if (copy == NULL || copy->promotes.len == 0 || copy->state != VOLUME_COPY__STATE__CURRENT ||
        volume_node_is_lost(store_node(st->store, node)))
        return false;
    struct id id = field_id(copy->promotes);
    const NodeStandby *row = volume_standby_row(volumes_reported(st->q), node, st->name, id);
    const NodeVolume *v = reported_on(st, node);
    return !volume_reports_are_fresh(volumes_reported(st->q), node) ||
           (row != NULL && row->taken_ns > 0) ||
           (v != NULL && id_equal(field_id(v->arrived_by), id));
}

static int release_slot(struct volume_action *st, struct volume_start *start, struct err *e)
{
    enum start_verdict verdict = start_rule(&start->facts);
    st->awaits_report =
        verdict == WAIT_FOR_REPORT ||
        (verdict == START_EMPTY && !volume_reports_are_complete(start->reports, st->store));
    if (st->awaits_report)
        return err_set(e, ERR_CONFLICT,
                       "a node that may have a copy of volume %s has not reported it yet: try "
                       "again when `swarm volume ls` shows it, or when that node is down",
                       st->name);
    if (verdict == WAIT_FOR_CHOICE) {
        CLEANUP(freep) char *advice = volume_start_advice(start);
        return err_set(
            e, ERR_CONFLICT,
            "volume %s was not released, because a copy of the task's data is known: %s; "
            "to start with empty volumes all the same, add --empty",
            st->name, advice != NULL ? advice : "see `swarm volume ls`");
    }
    if (verdict == START_ON_STANDBY &&
        volumes_check_standby_scope(st->q, start->standby_node, start->standby, e) < 0)
        return e->code;
    return volume_start_apply(start, verdict, st->reason, e);
}

static int release_waiting(struct volume_action *st, struct err *e)
{
    bool has_waiting = false;
    for (const struct task *t = next_user(st, NULL); t != NULL; t = next_user(st, t)) {
        CLEANUP(volume_start_done)
        struct volume_start start = {.store = st->store,
                                     .reports = volumes_reported(st->q),
                                     .edits = &st->edits,
                                     .task = t,
                                     .home = home_of(st, t, st->name),
                                     .facts.request = request_flag(st->q, "empty")
                                                          ? START_BY_RELEASE_EMPTY
                                                          : START_BY_RELEASE};
        volume_start_gather(&start);
        bool is_lost = id_is_none(start.home)
                           ? volume_node_is_lost(store_node(st->store, t->node_id))
                           : start.facts.own >= COPY_MISSING;
        /* A new task gets its error only once the scheduler has seen it. */
        bool is_held = t->error[0] != '\0' || (is_lost && !id_is_none(start.home));
        if (t->state < TASK_STATE__ASSIGNED ? !is_held : !is_lost)
            continue;
        has_waiting = true;
        if (!is_promoting(st, start.home) && release_slot(st, &start, e) < 0)
            return e->code;
    }
    if (has_waiting)
        return 0;
    return err_set(e, st->record != NULL ? ERR_CONFLICT : ERR_NOT_FOUND,
                   "no task waits for volume %s, so there is nothing to release", st->name);
}

static int note_home(const struct volume_action *st, struct id home, struct id *only, struct err *e)
{
    if (id_is_none(home) || id_equal(home, st->to) || id_equal(home, *only))
        return 0;
    if (!id_is_none(*only))
        return err_set(e, ERR_INVALID,
                       "tasks use volume %s on several nodes: choose one with --from", st->name);
    *only = home;
    return 0;
}

/* Without a task the claims count: they bind a service that is scaled up or deployed again. */
static int find_only_home(struct volume_action *st, struct err *e)
{
    struct id only = {0};
    const struct task *first = next_user(st, NULL);
    for (const struct task *t = first; t != NULL; t = next_user(st, t))
        if (note_home(st, home_of(st, t, st->name), &only, e) < 0)
            return e->code;
    for (size_t i = 0; first == NULL && st->record != NULL && i < st->record->n_claims; i++) {
        const VolumeClaim *claim = st->record->claims[i];
        struct id node = field_id(claim->node_id);
        const VolumeCopy *copy = volume_copy_on(st->record, node);
        if (!claim->is_released && copy != NULL && copy->state == VOLUME_COPY__STATE__CURRENT &&
            note_home(st, node, &only, e) < 0)
            return e->code;
    }
    st->from = only;
    return 0;
}

/* The users of one copy go on with the copy of another node: an abandoned, a superseded or a
 * restored one. */
static int switch_copy(struct volume_action *st, struct err *e)
{
    const struct volume_reports *reports = volumes_reported(st->q);
    if (!volume_choice_is_possible(st->store, reports, st->name, st->to))
        return err_because(
            e, ERR_CONFLICT, REASON_VOLUME_NOT_ON_NODE,
            "node %s is down, or has no usable volume named %s: see `swarm volume ls`",
            host_of(st, st->to), st->name);
    if (id_is_none(st->from) && find_only_home(st, e) < 0)
        return e->code;
    if (id_equal(st->from, st->to))
        return 0;
    CLEANUP(volume_unit_done) struct volume_unit u = {0};
    if (find_unit(st, &u, e) < 0)
        return e->code;
    const char *taken = request_param(st->q, "taken");
    if (taken != NULL && !time_parse_rfc3339(taken, &u.taken_ns))
        return err_set(e, ERR_INVALID, "taken must be a time such as 2026-03-02T03:00:00Z");
    if (volume_unit_switch(&u, st->to, st->reason, e) < 0)
        return e->code;
    claim_for_tasks(st);
    return 0;
}

/* Unless it is asked for, a standby replaces only the copy that it is renewed from; and if the node
 * has a volume too, only a copy that is lost. */
static int switch_copy_or_standby(struct volume_action *st, struct err *e)
{
    const struct volume_reports *reports = volumes_reported(st->q);
    const NodeStandby *row = volume_standby_on(reports, st->to, st->name);
    bool is_asked_for = request_flag(st->q, "standby");
    bool is_refused = !is_asked_for && request_param(st->q, "standby") != NULL;
    if (is_promoting(st, st->to))
        return is_refused
                   ? err_set(e, ERR_CONFLICT, "node %s is turning its standby into volume %s",
                             host_of(st, st->to), st->name)
                   : 0;
    if (row == NULL && is_asked_for)
        return err_set(e, ERR_CONFLICT,
                       "node %s has no complete standby of volume %s: see `swarm volume ls`",
                       host_of(st, st->to), st->name);
    if (row == NULL || is_refused)
        return switch_copy(st, e);
    if (id_is_none(st->from) && find_only_home(st, e) < 0)
        return e->code;
    bool is_lost = !id_is_none(st->from) && volume_copy_status(st->store, reports, st->record,
                                                               st->name, st->from) >= COPY_MISSING;
    const VolumeCopy *copy = volume_copy_on(st->record, st->from);
    bool is_its_own = copy != NULL && copy->standby != NULL &&
                      volume_standby_is_of(row, copy, copy->standby->created_ns);
    if (!is_asked_for && !(is_lost && is_its_own) &&
        volume_choice_is_possible(st->store, reports, st->name, st->to))
        return switch_copy(st, e);
    if (!is_asked_for && !is_its_own)
        return err_because(
            e, ERR_CONFLICT, REASON_VOLUME_NOT_ON_NODE,
            "node %s has no usable volume named %s, only a standby that is no longer "
            "renewed: see its age in `swarm volume ls`, and add --standby to use it",
            host_of(st, st->to), st->name);
    if (!is_asked_for && !is_lost && reported_on(st, st->from) != NULL)
        return err_set(e, ERR_CONFLICT,
                       "node %s has only a standby of volume %s, and the current copy is within "
                       "reach: run `swarm volume move %s %s`, or add --standby to give up the "
                       "latest writes",
                       host_of(st, st->to), st->name, st->name, host_of(st, st->to));
    return use_standby(st, row, e);
}

static int accept_outdated(struct volume_action *st, struct err *e)
{
    CLEANUP(volume_unit_done) struct volume_unit u = {0};
    st->from = st->to;
    if (find_unit(st, &u, e) < 0)
        return e->code;
    volume_age_accept(&u, st->reason);
    return 0;
}

static int decide_release(struct volume_action *st, struct err *e)
{
    if (id_is_none(st->to) && request_flag(st->q, "standby"))
        return err_set(e, ERR_INVALID, "name the node that has the standby: --to NODE");
    if (request_flag(st->q, id_is_none(st->to) ? "only" : "empty"))
        return err_set(e, ERR_INVALID, "--only needs --to, and --empty cannot be combined with it");
    if (is_host_directory(st) && !request_flag(st->q, "standby"))
        return host_release(&st->edits,
                            &(struct host_release){st->name, st->from, st->to,
                                                   request_flag(st->q, "empty"), st->reason},
                            e);
    if (!request_flag(st->q, "standby") && (id_is_none(st->from) || id_equal(st->from, st->to)) &&
        volume_age_needs_choice(volumes_reported(st->q), st->name,
                                volume_copy_on(st->record, st->to)))
        return accept_outdated(st, e);
    return id_is_none(st->to) ? release_waiting(st, e) : switch_copy_or_standby(st, e);
}

void volumes_release(struct request *q)
{
    run_action(q, decide_release);
}
