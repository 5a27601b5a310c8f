/* conditions.c - see conditions.h. */
#include "manager/timeline/conditions.h"

#include <stdarg.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/crypto/backup_file.h"
#include "common/crypto/x509.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/time_units.h"
#include "manager/store/alerts/receivers.h"
#include "manager/store/certificates/certificate_records.h"
#include "manager/store/certificates/certificate_status.h"
#include "manager/store/images/image_table.h"
#include "manager/store/offsite/offsite.h"
#include "manager/store/routes/proxy_reports.h"
#include "manager/store/routes/route_claims.h"
#include "manager/store/rules/affinity_rules.h"
#include "manager/store/rules/autoscaling_state.h"
#include "manager/store/rules/host_fault.h"
#include "manager/store/rules/relocation.h"
#include "manager/store/rules/rollout.h"
#include "manager/store/schedule/schedule.h"
#include "manager/store/upgrade/upgrade_record.h"
#include "manager/store/volumes/volume_standby.h"
#include "manager/timeline/data_conditions.h"
#include "manager/timeline/entry.h"
#include "proto/node/host_finding.h"
#include "proto/spec/stack_label.h"

#define COMMIT_NS_MAX        (3 * SECOND_NS) /* from a decision to its event */
#define HOST_NAMES_LOOK_NS   (10 * SECOND_NS)
#define HOST_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

void check_fails(struct check *c, struct failure f, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    CLEANUP(freep) char *message = xvasprintf(format, ap);
    va_end(ap);
    struct id id = {0};
    if (c->service != NULL || c->node != NULL)
        id = c->service != NULL ? c->service->id : c->node->id;
    CLEANUP(freep) char *key = xasprintf("%s/%s", id_text(id).s, f.key != NULL ? f.key : "");
    const struct draft d = {.kind = c->condition->kind,
                            .level = f.is_warning ? TIMELINE_ENTRY__LEVEL__WARNING
                                                  : TIMELINE_ENTRY__LEVEL__ERROR,
                            .at_ns = f.since_ns != 0 ? f.since_ns : c->now_ns,
                            .service = c->service,
                            .node = c->node,
                            .subject = f.subject,
                            .stack = f.stack,
                            .key = key,
                            .message = message,
                            .command = f.command};
    TimelineEntry *e = entry_new(&d);
    e->phase = TIMELINE_ENTRY__PHASE__BEGIN;
    e->is_for_admins = (c->condition->flags & FOR_ADMINS) != 0;
    c->failures.v = xreallocarray(c->failures.v, c->failures.n + 1, sizeof(TimelineEntry *));
    c->failures.v[c->failures.n++] = e;
}

void check_unknown(struct check *c)
{
    c->is_unknown = true;
}

/* ---- the swarm */

static void check_quorum(struct check *c)
{
    CLEANUP(buf_done) struct buf silent = {0};
    size_t managers = 0, voters = 0, answering = 0;
    for (const struct node *n = store_next_manager(c->store, NULL); n != NULL;
         n = store_next_manager(c->store, n)) {
        bool answers = c->ops->is_reachable(c->arg, n);
        bool votes = n->o->membership == NODE__MEMBERSHIP__VOTER;
        CLEANUP(freep) char *name = answers ? NULL : entry_node_name(n);
        managers++;
        voters += votes;
        answering += votes && answers;
        if (!answers && (votes || node_is_out_of_service(n))) /* else it may be joining */
            buf_addf(&silent, "%s%s", silent.len > 0 ? ", " : "", name);
    }
    /* One or two managers never had one to spare. */
    if (managers >= 3 && silent.len > 0 && answering <= (voters / 2) + 1)
        check_fails(c, (struct failure){.command = "swarm doctor"},
                    "the quorum is at risk: there is no answer from %s, and the swarm cannot lose "
                    "another manager",
                    buf_str(&silent));
}

/* A new leader knows nothing of an image whose only nodes are down. */
static void check_images(struct check *c)
{
    const struct image_index *ix = c->ops->image_index(c->arg);
    const struct image_held *h;
    for (size_t it = 0; (h = map_next(&ix->held, &it, NULL, NULL)) != NULL;) {
        const struct failure f = {
            .key = h->id, .command = "start a node that has it, or build and deploy it again"};
        if (!h->is_needed || h->copies > 0)
            continue;
        const char *name = h->tag != NULL ? h->tag : h->id;
        const NodeImage *image = image_table_image(ix, h->id);
        const ImageMember *lost = image != NULL ? image_table_lost_member(ix, image) : NULL;
        if (image == NULL)
            check_fails(c, f, "no node that is up has the image %s, which a service needs", name);
        else if (lost != NULL)
            check_fails(c, f,
                        "no node that is up has the image %s for %s/%s, which a service needs",
                        name, lost->os, lost->architecture);
    }
    for (const struct node *n = c->has_incident ? store_next_node(c->store, NULL) : NULL; n != NULL;
         n = store_next_node(c->store, n))
        if (!n->o->left && (n->o->state != NODE__STATE__READY || !image_index_is_complete(ix)))
            check_unknown(c);
}

static void check_receivers(struct check *c)
{
    for (const struct resource *r = NULL; (r = receivers_next(c->store, r)) != NULL;) {
        CLEANUP(receiver_freep) AlertReceiver *receiver = receiver_read(r);
        const char *name = r->o->name;
        if (receiver != NULL && receiver->state->error[0] != '\0')
            check_fails(c,
                        (struct failure){.key = name, .subject = name, .command = "swarm alert ls"},
                        "accepts no alerts: %s", receiver->state->error);
    }
}

/* It walks all resources, so it looks only now and then until it finds a problem. */
static void check_host_names(struct check *c)
{
    c->is_unknown =
        !c->has_incident && c->since_ns / HOST_NAMES_LOOK_NS == c->now_ns / HOST_NAMES_LOOK_NS;
    if (c->is_unknown)
        return;
    for (const struct resource *r = NULL;
         (r = records_next(c->store, RESOURCE__KIND__CERTIFICATE, r)) != NULL;) {
        const char *host = r->o->name;
        const struct certificate_status status = certificate_status(c->store, host, c->now_ns);
        if (status.problem[0] == '\0')
            continue;
        CLEANUP(record_freep) HostCertificate *o = certificate_read(c->store, host);
        bool is_warning = status.state == CERTIFICATE_VALID;
        CLEANUP(freep) char *key = xasprintf("%s/%s", host, is_warning ? "warning" : "error");
        const struct failure f = {.is_warning = is_warning,
                                  .key = key,
                                  .subject = host,
                                  .stack = certificate_stack(o),
                                  .command = "swarm certificate ls"};
        if (o->unused_since_ns == 0)
            check_fails(c, f, "%s", status.problem);
    }
}

static void check_standby(struct check *c, const struct volume_reports *reports,
                          const Resource *record, const VolumeCopy *copy)
{
    const VolumeRecord *r = record->volume;
    const struct service *svc =
        r->n_claims > 0 ? store_service_named(c->store, r->claims[0]->service) : NULL;
    const ServiceSpec *spec = svc != NULL ? svc->o->spec : NULL;
    struct id keeper;
    CLEANUP(freep)
    char *problem = volume_standby_problem(c->store, reports, record->name, copy, c->now_ns);
    CLEANUP(freep) char *key = xasprintf("%s/%s", record->name, copy->hostname);
    const struct failure f = {
        .key = key,
        .subject = record->name,
        .stack = spec != NULL ? stack_of_service_labels(spec->labels, spec->n_labels) : NULL,
        .command = "swarm volume ls"};
    if (problem != NULL)
        check_fails(c, f, "lacks an up-to-date standby: %s", problem);
    else if (volume_standby_of(c->store, reports, record->name, copy, &keeper) == NULL)
        check_unknown(c); /* its node has yet to report, or to complete the first copy */
}

static void check_standbys(struct check *c)
{
    const struct volume_reports *reports =
        c->ops->volume_reports != NULL ? c->ops->volume_reports(c->arg) : NULL;
    for (const struct resource *r = volume_next_record(c->store, NULL); r != NULL;
         r = volume_next_record(c->store, r)) {
        for (size_t i = 0; i < r->o->volume->n_copies; i++) {
            const VolumeCopy *copy = r->o->volume->copies[i];
            if (copy->state == VOLUME_COPY__STATE__CURRENT && copy->standby != NULL)
                check_standby(c, reports, r->o, copy);
        }
    }
}

/* A refusal before any change is left to the person who has just typed the command. */
static void check_upgrade(struct check *c)
{
    CLEANUP(message_freep) Upgrade *u = upgrade_read(c->store);
    const struct failure f = {.is_warning = true, .command = "swarm upgrade"};
    const UpgradeNode *stuck = NULL;
    bool has_begun = false, is_behind = false;
    for (size_t i = 0; u != NULL && i < u->n_nodes; i++) {
        const UpgradeNode *entry = u->nodes[i];
        const struct node *n = store_node(c->store, field_id(entry->id));
        has_begun |= entry->installing_since_ns != 0 && !UPGRADE_IS(entry, WAITING);
        if (n == NULL)
            continue;
        is_behind |= UPGRADE_IS(entry, PUT_BACK) || strcmp(upgrade_version_of(n), u->version) != 0;
        bool cannot_check = UPGRADE_IS(entry, WAITING) && entry->message[0] != '\0' &&
                            u->stopped[0] == '\0' && n->o->state == NODE__STATE__READY;
        /* One that is off holds nobody back, once another upgrade has replaced its own. */
        bool is_passed = UPGRADE_IS(entry, WAITING) && n->o->state != NODE__STATE__READY;
        if (cannot_check || (upgrade_is_stuck(entry, c->now_ns) && !is_passed))
            stuck = entry;
    }
    if (has_begun && is_behind && u->stopped[0] != '\0' &&
        strcmp(u->stopped, UPGRADE_CANCELED) != 0) {
        check_fails(c, f, "has stopped its upgrade to %s: %s", u->version, u->stopped);
    } else if (stuck != NULL && (has_begun || upgrade_is_stuck(stuck, c->now_ns))) {
        CLEANUP(freep) char *name = entry_node_name(store_node(c->store, field_id(stuck->id)));
        check_fails(c, f, "is stuck in its upgrade: node %s: %s", name,
                    stuck->message[0] != '\0' ? stuck->message : "its installation does not end");
    }
}

/* NULL: there is no route. Nodes report only once there is one, so a swarm that never had a route
 * is not searched for one. */
static const struct proxy_reports *proxies_of(const struct check *c)
{
    const struct proxy_reports *r =
        c->ops->proxy_reports != NULL ? c->ops->proxy_reports(c->arg) : NULL;
    bool may_have_routes = r != NULL && (r->by_node.len > 0 || c->has_incident);
    return may_have_routes && route_next_service(c->store, NULL) != NULL ? r : NULL;
}

static void check_routed_ports(struct check *c, const struct proxy_reports *reports,
                               const struct service *svc)
{
    CLEANUP(route_list_done) struct route_list list = {0};
    (void)route_list_parse(svc->o->spec->routes, &list, NULL);
    for (size_t i = 0; i < list.n && svc->tasks_running > 0; i++) {
        struct proxy_tally t = {.reports = reports, .service = svc, .route = &list.v[i]};
        for (const struct node *n = NULL; t.n_reached == 0 && (n = store_next_node(c->store, n));)
            proxy_tally_add(&t, n);
        CLEANUP(freep) char *refusal = proxy_tally_refusal(&t);
        if (refusal == NULL)
            continue;
        const struct id_text id = id_text(svc->id);
        const struct failure f = {
            .key = id.s,
            .subject = svc->o->spec->name,
            .stack = stack_of_service_labels(svc->o->spec->labels, svc->o->spec->n_labels),
            .command = "swarm route ls"};
        check_fails(c, f, "is not served at %s: %s", t.route->name, refusal);
        return;
    }
}

static void check_proxies(struct check *c)
{
    const struct proxy_reports *reports = proxies_of(c);
    bool is_served = reports == NULL;
    for (const struct node *n = NULL; reports != NULL && (n = store_next_node(c->store, n));) {
        const struct proxy_status status = proxy_reports_status(reports, n);
        is_served |= proxy_state_serves(status.state);
        if (!proxy_state_is_lacking(status.state))
            continue;
        const struct id_text id = id_text(n->id);
        CLEANUP(freep) char *name = entry_node_name(n);
        const struct failure f = {
            .is_warning = true, .key = id.s, .subject = name, .command = "swarm route ls"};
        check_fails(c, f, "has a problem with routes: %s", status.reason);
    }
    if (!is_served)
        check_fails(c, (struct failure){.command = "swarm route ls"}, "no node serves the routes");
    for (const struct service *s = NULL; reports != NULL && (s = route_next_service(c->store, s));)
        check_routed_ports(c, reports, s);
}

/* ---- nodes */

static void check_node_down(struct check *c)
{
    const Node *o = c->node->o;
    /* A node chooses its own name, and people paste this command. */
    CLEANUP(freep) char *name = entry_node_name(c->node);
    bool is_plain = name[0] != '-' && name[strspn(name, HOST_NAME_CHARACTERS)] == '\0';
    CLEANUP(freep)
    char *command = xasprintf("swarm node ps %s", is_plain ? name : id_text(c->node->id).s);
    bool is_drained = o->spec->availability == NODE_SPEC__AVAILABILITY__DRAIN;
    const struct failure f = {.is_warning = is_drained,
                              .key = is_drained ? NULL : "active",
                              .command = command,
                              .since_ns = o->down_at_ns};
    if (o->state == NODE__STATE__DOWN)
        check_fails(c, f, "is down%s%s", o->message[0] != '\0' ? ": " : "", o->message);
    else if (o->state != NODE__STATE__READY)
        check_unknown(c);
}

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

/* The doctor's findings of one check. Its warning stays open while it has an error. */
static void check_findings(struct check *c, const char *name)
{
    size_t i;
    json_t *f;
    if (c->host == NULL)
        check_unknown(c);
    json_array_foreach(json_object_get(c->host, "Findings"), i, f) {
        const char *level = text_of(f, "Level"), *message = text_of(f, "Message");
        bool is_warning = strcmp(level, "warning") == 0;
        if (strcmp(text_of(f, "Check"), name) != 0 || strncmp(message, "rsync ", 6) == 0)
            continue; /* the check of the disk also looks for rsync, which is no incident */
        const struct failure failure = {
            .is_warning = is_warning, .key = level, .command = text_of(f, "Remedy")};
        check_fails(c, failure, "reports: %s", message);
        if (!is_warning)
            check_unknown(c);
    }
}

/* A node says at once that its disk is full, and only when it is asked that it is filling. */
static void check_disk(struct check *c)
{
    const NodeDescription *d = c->node->o->description;
    if (d == NULL || !d->disk_full) {
        check_findings(c, "disk");
        return;
    }
    check_fails(c, (struct failure){.key = "error", .command = "on that node: swarm system df"},
                "has a full disk, and accepts no new tasks");
    check_unknown(c);
}

/* A full disk also keeps containers from starting, and is an incident of its own. */
static void check_fault(struct check *c)
{
    const NodeDescription *d = c->node->o->description;
    if (node_is_faulty(c->node) && (d->disk_failed || !d->disk_full))
        check_fails(c, (struct failure){.command = "on that node: journalctl -k -e"},
                    "is faulty, and accepts no new tasks: %s", d->fault);
}

static void check_certificate(struct check *c)
{
    check_findings(c, "certificates");
}

static void check_errors(struct check *c, const json_t *findings)
{
    size_t i;
    json_t *f;
    json_array_foreach(findings, i, f) {
        const char *name = text_of(f, "Check");
        if (strcmp(text_of(f, "Level"), "error") == 0 && strcmp(name, "disk") != 0 &&
            strcmp(name, "certificates") != 0 && strcmp(name, HOST_CHECK_VOLUMES) != 0)
            check_fails(c, (struct failure){.key = name, .command = text_of(f, "Remedy")},
                        "fails the %s check: %s", name, text_of(f, "Message"));
    }
}

/* Of an even number of managers, one is a standby on purpose. */
static bool lacks_voters(const struct store *s)
{
    size_t managers = 0, voters = 0;
    for (const struct node *n = store_next_manager(s, NULL); n != NULL;
         n = store_next_manager(s, n)) {
        managers++;
        voters += n->o->membership == NODE__MEMBERSHIP__VOTER;
    }
    return voters + (managers % 2 == 0) < managers;
}

static void check_doctor(struct check *c)
{
    const Node *o = c->node->o;
    long long offset_s =
        llabs(json_integer_value(json_object_get(c->host, "ClockOffsetMs")) / 1000);
    if (c->host == NULL)
        check_unknown(c);
    check_errors(c, json_object_get(c->host, "Findings"));
    check_errors(c, json_object_get(c->host, "PeerFindings"));
    if (offset_s >= X509_CLOCKS_APART_S)
        check_fails(c, (struct failure){.key = "clock", .command = "timedatectl set-ntp true"},
                    "fails the clock check: its clock is %lld s from the leader's", offset_s);
    const struct failure quorum = {.key = "quorum", .command = "swarm doctor"};
    if (o->spec->role != NODE_SPEC__ROLE__MANAGER || o->state != NODE__STATE__READY)
        return;
    if (!c->ops->is_reachable(c->arg, c->node))
        check_fails(c, quorum,
                    "fails the quorum check: the leader cannot replicate to this manager");
    else if (o->membership != NODE__MEMBERSHIP__VOTER && lacks_voters(c->store))
        check_fails(c, quorum, "fails the quorum check: this manager should vote, but does not");
}

static void check_data_path(struct check *c)
{
    const char *problem = c->ops->path_problem(c->arg, c->node->id);
    if (problem == NULL)
        check_unknown(c);
    else if (problem[0] != '\0')
        check_fails(c, (struct failure){.command = "swarm network probe"},
                    "has a broken data path %s", problem);
}

static void check_offsite(struct check *c)
{
    CLEANUP(offsite_freep) Offsite *o = offsite_read(c->store);
    if (o == NULL)
        return;
    CLEANUP(freep) char *problem = offsite_problem(o, c->now_ns);
    struct failure warning = {
        .is_warning = true, .key = "warning", .command = "swarm backup ls --offsite"};
    if (problem != NULL)
        check_fails(c, (struct failure){.command = "swarm backup --offsite"}, "%s", problem);
    else if (offsite_state(o, c->now_ns) == OFFSITE_PENDING)
        check_unknown(c); /* a new repository is no healing yet */
    if (o->warning[0] != '\0')
        check_fails(c, warning, "off-site backup: %s", o->warning);
}

static void check_backup(struct check *c)
{
    const Cluster *cluster = store_cluster(c->store);
    const char *error = text_of(c->backups, "LastError");
    if (cluster->backup_schedule == NULL || c->node->o->spec->role != NODE_SPEC__ROLE__MANAGER)
        return;
    int64_t last_ns = 0;
    bool has_backup = time_parse_rfc3339(text_of(c->backups, "LastSuccess"), &last_ns);
    /* A manager's first backup follows at once when it is promoted, or a schedule is set. */
    int64_t due_ns =
        has_backup ? last_ns + cluster->backup_schedule->interval_ns : cluster->updated_at_ns;
    const struct failure f = {.command = "swarm backup ls"};
    if (error[0] != '\0')
        check_fails(c, f, "failed its scheduled backup: %s", error);
    else if (c->backups != NULL && c->now_ns - due_ns > BACKUP_SLACK_NS)
        check_fails(c, f, "is overdue with its scheduled backup (the last one: %.19s)",
                    has_backup ? text_of(c->backups, "LastSuccess") : "none");
    else if (!has_backup)
        check_unknown(c);
}

/* ---- services */

/* An incident of a service ends only when its tasks are up: another trouble is no healing. */
static void check_health(struct check *c, bool holds, bool is_outage)
{
    const struct service_health *h = &c->health;
    if (holds) {
        CLEANUP(freep) char *message = service_health_message(h);
        CLEANUP(freep)
        char *command = xasprintf("swarm service explain %s", c->service->o->spec->name);
        const struct failure f = {.is_warning = h->level != HEALTH_ERROR,
                                  .key = is_outage ? "outage" : NULL,
                                  .command = command};
        CLEANUP(freep) char *wait = check_volume_wait(c);
        check_fails(c, f, "%s%s%s%s",
                    is_outage && h->state != HEALTH_DOWN ? "has no running task, and " : "",
                    message, wait != NULL ? ": " : "", wait != NULL ? wait : "");
    } else if (h->state > HEALTH_RUNNING && h->state != HEALTH_UPDATE_PAUSED) {
        check_unknown(c);
    }
}

static void check_crash_loop(struct check *c)
{
    check_health(c, c->health.state == HEALTH_CRASH_LOOP, false);
}

static void check_replicas(struct check *c)
{
    enum health_state state = c->health.state;
    bool holds = state == HEALTH_PENDING || state == HEALTH_DEGRADED || state == HEALTH_DOWN ||
                 (state == HEALTH_FAILED && !service_is_scheduled(c->service)); /* job-failed */
    check_health(c, holds, c->health.level == HEALTH_ERROR && c->health.n_serving == 0);
}

static void fail_update(struct check *c, const char *what, const char *why, int64_t since_ns)
{
    CLEANUP(freep) char *command = xasprintf("swarm service history %s", c->service->o->spec->name);
    check_fails(c, (struct failure){.command = command, .since_ns = since_ns}, "%s: %s", what, why);
}

static bool has_failed(const UpdateStatus *u)
{
    return u != NULL && u->cause != UPDATE_STATUS__CAUSE__NO_CAUSE &&
           u->cause != UPDATE_STATUS__CAUSE__BY_HAND;
}

/* It lasts until the former spec serves again, which may be over before the next check. */
static void check_rolled_back(struct check *c)
{
    const UpdateStatus *u = c->service->o->update_status;
    if (has_failed(u) && u->rolled_back_for[0] != '\0' &&
        (u->state != UPDATE_STATUS__STATE__ROLLBACK_COMPLETED || u->completed_at_ns >= c->since_ns))
        fail_update(c, "failed its update", u->rolled_back_for, u->started_at_ns);
}

static void check_affinity(struct check *c)
{
    const ServiceSpec *spec = c->service->o->spec;
    CLEANUP(freep) char *why = NULL;
    if (affinity_count_misplaced(c->store, c->service, spec, &why) == 0)
        return;
    CLEANUP(freep) char *hindrance = relocation_hindrance(c->service);
    bool may_move = hindrance == NULL || relocation_stops_first(c->service);
    CLEANUP(freep)
    char *command =
        xasprintf("swarm %s %s", may_move ? "rebalance --apply" : "service explain", spec->name);
    check_fails(c, (struct failure){.is_warning = true, .command = command},
                "breaks an affinity rule: %s", why);
}

static void check_update_paused(struct check *c)
{
    const UpdateStatus *u = c->service->o->update_status;
    if (rollout_is_paused(c->service->o) && (has_failed(u) || rollout_is_rollback(c->service->o)))
        fail_update(c, "is stuck in an update", u->message, 0);
}

/* A good run may have followed before this check, so recent trouble counts even if it has ended. */
static void check_job_runs(struct check *c)
{
    const ScheduleState *st = c->service->o->schedule;
    const ScheduledRun *run =
        service_is_scheduled(c->service) ? schedule_run(st, st->trouble) : NULL;
    if (run == NULL ||
        (st->troubled_through == 0 &&
         (run->ended_at_ns < c->since_ns - COMMIT_NS_MAX || run->ended_at_ns > c->now_ns)))
        return;
    CLEANUP(freep) char *text = run_describe(run);
    CLEANUP(freep) char *command = xasprintf("swarm job history %s", c->service->o->spec->name);
    check_fails(c, (struct failure){.command = command}, "%s", text);
}

static void check_job_schedule(struct check *c)
{
    if (service_is_scheduled(c->service) && c->service->o->schedule->problem[0] != '\0')
        check_fails(c, (struct failure){.command = "swarm job ls"}, "starts no runs: %s",
                    c->service->o->schedule->problem);
}

static void check_autoscaler(struct check *c, const char *state, const char *verb)
{
    const Service *o = c->service->o;
    if (o->spec->autoscale == NULL || strcmp(autoscaling_state_name(o), state) != 0)
        return;
    CLEANUP(freep) char *message = autoscaling_message(o);
    CLEANUP(freep) char *command = xasprintf("swarm service %s %s", verb, o->spec->name);
    check_fails(c, (struct failure){.is_warning = true, .command = command}, "%s", message);
}

static void check_autoscale_maximum(struct check *c)
{
    check_autoscaler(c, "at-maximum", "update --autoscale-max NUMBER");
}

static void check_autoscale_figures(struct check *c)
{
    check_autoscaler(c, "no-figures", "explain");
}

/* clang-format off */
const struct condition conditions[] = {
    /* kind                object      begin end flags                    check */
    {"quorum-at-risk",     OF_SWARM,    5,    5, 0,                       check_quorum},
    {"image-missing",      OF_SWARM,   30,    5, 0,                       check_images},
    {"alert-receiver",     OF_SWARM,  300,    5, FOR_ADMINS,              check_receivers},
    {"standby",            OF_SWARM,   60,    0, 0,                       check_standbys},
    {"data-loss",          OF_SWARM,    0,    0, 0,                       check_data_losses},
    {"anonymous-volume",   OF_SWARM,   10,    5, 0,                       check_anonymous_volumes},
    {"upgrade-stopped",    OF_SWARM,    0,    0, FOR_ADMINS,              check_upgrade},
    {"offsite-backup",     OF_SWARM,    0,    0, 0,                       check_offsite},
    {"https-certificate",  OF_SWARM,   60,    0, 0,                       check_host_names},
    {"proxy",              OF_SWARM,   30,    5, 0,                       check_proxies},
    {"node-down",          OF_NODE,     0,    5, ESCALATES,               check_node_down},
    {"disk",               OF_NODE,     0,    5, ASKS_HOSTS,              check_disk},
    {"volume-full",        OF_NODE,     0,   10, ASKS_HOSTS,              check_full_volumes},
    {"oom-kill",           OF_NODE,     0,    0, 0,                       check_oom_kills},
    {"host-fault",         OF_NODE,     0,    5, 0,                       check_fault},
    {"certificate",        OF_NODE,     0,    0, ASKS_HOSTS,              check_certificate},
    {"doctor",             OF_NODE,    30,    5, ASKS_HOSTS | FOR_ADMINS, check_doctor},
    {TIMELINE_DATA_PATH,   OF_NODE,     0,    0, FOR_ADMINS,              check_data_path},
    {"backup",             OF_NODE,    30,    0, ASKS_HOSTS,              check_backup},
    {"crash-loop",         OF_SERVICE,  0,   10, 0,                       check_crash_loop},
    {"replicas-missing",   OF_SERVICE, 15,   10, ESCALATES,               check_replicas},
    {"affinity",           OF_SERVICE, 30,    0, 0,                       check_affinity},
    {"update-rolled-back", OF_SERVICE,  0,    0, 0,                       check_rolled_back},
    {"job-failed",         OF_SERVICE,  0,    0, 0,                       check_job_runs},
    {"job-blocked",        OF_SERVICE,  0,    0, 0,                       check_job_schedule},
    {"autoscale-maximum",  OF_SERVICE, 300,  60, 0,                       check_autoscale_maximum},
    {"autoscale-figures",  OF_SERVICE, 240,  60, 0,                       check_autoscale_figures},
    {"update-paused",      OF_SERVICE,  0,    0, 0,                       check_update_paused},
};
/* clang-format on */
const size_t n_conditions = ARRAY_SIZE(conditions);
