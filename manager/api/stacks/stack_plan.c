/* stack_plan.c - see stack_plan.h: the services of a plan, and POST plan. */
#include "manager/api/stacks/stack_plan.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "manager/api/json/shape.h"
#include "manager/api/spec/confine.h"
#include "manager/api/spec/edited_spec.h"
#include "manager/api/spec/host_access.h"
#include "manager/api/spec/labels.h"
#include "manager/api/spec/lsm_spec.h"
#include "manager/api/spec/network/attachments.h"
#include "manager/api/spec/network/ports.h"
#include "manager/api/spec/placement_spec.h"
#include "manager/api/spec/port_runs.h"
#include "manager/api/spec/scoped_spec.h"
#include "manager/api/spec/spec.h"
#include "manager/api/spec/sticky_spec.h"
#include "manager/api/spec/stray_labels.h"
#include "manager/api/spec/task_defaults.h"
#include "manager/api/spec/update_spec.h"
#include "manager/api/spec/userns_spec.h"
#include "manager/api/stacks/stack_settings.h"
#include "manager/api/warnings/rejections.h"
#include "manager/autoscale/spec/autoscale_spec.h"
#include "manager/db/api/db.h"
#include "manager/disposal/request/stack_state.h"
#include "manager/health/state/service_health.h"
#include "manager/images/api/kept_pin.h"
#include "manager/network_policy/api/policy_checks.h"
#include "manager/routes/spec/route_spec.h"
#include "manager/rules/rollout.h"
#include "manager/rules/service_counter.h"
#include "manager/schedule/spec/schedule_spec.h"
#include "manager/schedule/state/zones.h"
#include "manager/store/job.h"
#include "manager/trust/api/admission.h"
#include "manager/trust/api/lookups.h"
#include "manager/volumes/spec/data_checks.h"
#include "manager/volumes/spec/volume_warnings.h"
#include "manager/volumes/state/host_data_text.h"
#include "model/spec/pairs.h"
#include "model/spec/project.h"

struct plan plan_of(struct request *q, const json_t *body)
{
    const json_t *names = json_get(body, "Services");
    return (struct plan){.q = q,
                         .only = json_array_size(names) > 0 ? names : NULL,
                         .leaves_data_services = json_is_true(json_get(body, "LeaveDataServices")),
                         .store = q->api->store,
                         .wanted = json_get(body, "Wanted"),
                         .logins = json_get(body, "RegistryAuth"),
                         .prunes = json_is_true(json_get(body, "Prune")),
                         .runs_jobs = json_is_true(json_get(body, "RunJobs")),
                         .changes = json_object(),
                         .warnings = json_object(),
                         .changes_of_moves = json_array()};
}

void plan_done(struct plan *p)
{
    for (size_t i = 0; i < p->n_services; i++) {
        object_free(p->services[i].spec);
        json_decref(p->services[i].needs);
    }
    free(p->services);
    json_decref(p->warnings);
    json_decref(p->settings.present);
    json_decref(p->settings.replaced);
    for (size_t i = 0; i < json_array_size(p->changes_of_moves); i++)
        object_free(p->moves[i].spec);
    free(p->moves);
    for (size_t i = 0; i < p->n_stayers; i++)
        object_free(p->stayers[i].spec);
    free(p->stayers);
    json_decref(p->changes);
    json_decref(p->changes_of_moves);
    stack_claims_done(&p->claims);
}

json_t *plan_change(const struct plan *p, const char *kind, const char *name)
{
    CLEANUP(freep) char *key = xasprintf("%s/%s", kind, name);
    return json_object_get(p->changes, key);
}

json_t *plan_add_change(struct plan *p, const char *kind, const char *name, const char *action)
{
    CLEANUP(freep) char *key = xasprintf("%s/%s", kind, name);
    json_t *change =
        json_pack("{ss ss ss s[]}", "Kind", kind, "Name", name, "Action", action, "Reasons");
    json_object_set_new(p->changes, key, change);
    return change;
}

bool plan_does(const json_t *change, const char *action)
{
    return strcmp(json_str(change, "Action"), action) == 0;
}

void plan_set_text(json_t *change, const char *key, const char *text)
{
    json_object_set_new(change, key, json_string(text));
}

void plan_add_reason(json_t *change, json_t *take)
{
    json_array_append_new(json_get(change, "Reasons"), take);
}

void plan_set_present(json_t *change, struct id id, uint64_t version)
{
    plan_set_text(change, "ID", id_text(id).s);
    json_object_set_new(change, "Version", json_integer((json_int_t)version));
}

/* A plain digest of a password, in a file that pipelines pass around, would be the password. */
void plan_set_seal(const struct plan *p, json_t *change, const json_t *of)
{
    const RootCa *ca = store_cluster(p->store)->ca;
    ProtobufCBinaryData key = ca != NULL ? ca->key_pem : store_cluster(p->store)->id;
    CLEANUP(freep) char *text = json_dumps(of, JSON_COMPACT | JSON_SORT_KEYS);
    unsigned char mac[EVP_MAX_MD_SIZE];
    char seal[BASE64_SIZE(sizeof(mac))];
    unsigned n = 0;
    HMAC(EVP_sha256(), key.data, (int)key.len, (unsigned char *)text, strlen(text), mac, &n);
    base64_format(seal, mac, n);
    plan_set_text(change, "Seal", seal);
}

static void set_storage(const struct plan *p, const ServiceSpec *spec, const struct foreseen *all,
                        size_t n)
{
    CLEANUP(json_decrefp) json_t *storage = host_data_describe(p->store, spec, 0, all, n);
    if (json_array_size(storage) > 0)
        json_object_set(plan_change(p, "service", spec->name), "Storage", storage);
}

static void add_move(struct plan *p, json_t *change, const struct service *old, ServiceSpec *take)
{
    size_t n = json_array_size(p->changes_of_moves);
    p->moves = xreallocarray(p->moves, n + 1, sizeof(*p->moves));
    p->moves[n] = (struct foreseen){.old = old, .spec = take};
    json_array_append(p->changes_of_moves, change);
}

/* ---------------------------------------------------------------- services */

/* A job that has completed does not run again for the sake of another restart policy, such as the
 * one that a newer CLI derives from the same file. */
static void keep_restart_policy(const struct plan *p, const struct service *old, TaskSpec *task)
{
    if (p->runs_jobs || old == NULL || !spec_is_job(old->o->spec) || old->o->spec->schedule != NULL)
        return;
    const struct job_count count = job_count(p->store, old);
    const RestartPolicy *policy = old->o->spec->task->restart;
    if (count.completed < count.begun)
        return;
    object_free(task->restart);
    task->restart = policy != NULL ? message_copy(&policy->base) : NULL;
}

static int read_spec(const struct plan *p, json_t *j, const struct service *old, ServiceSpec **ret,
                     struct err *e)
{
    json_t *task = json_get(j, "TaskTemplate");
    const ServiceSpec *old_spec = old != NULL ? old->o->spec : NULL;
    bool all_there = true;
    kept_pin_apply(p->q, old, j);
    db_add_network(p->store, j);
    if (old != NULL)
        json_object_set_new(task, "ForceUpdate",
                            json_integer((json_int_t)old->o->spec->task->force_update));
    if (plan_resolve_networks(p, j, &all_there, e) < 0 ||
        spec_read_replacing(j, old_spec, ret, e) < 0 ||
        (all_there && attachments_complete(p->store, *ret, e) < 0))
        return e->code;
    keep_restart_policy(p, old, (*ret)->task);
    task_defaults_apply(p->store, old_spec, (*ret)->task);
    if (old != NULL) /* no difference by itself: userns_spec_mark_role() */
        (*ret)->task->container->by_deploy_role = old->o->spec->task->container->by_deploy_role;
    return 0;
}

int stack_plan_read_spec(struct request *q, json_t *j, const struct service *old, ServiceSpec **ret,
                         struct err *e)
{
    return read_spec(&(struct plan){.q = q, .store = q->api->store}, j, old, ret, e);
}

static int check_service(const struct plan *p, const ServiceSpec *old, const ServiceSpec *new,
                         struct err *e)
{
    const ServiceSpec *both[] = {old, new};
    for (size_t i = 0; i < ARRAY_SIZE(both); i++) {
        if (both[i] == NULL)
            continue;
        if (strcmp(stack_of(both[i]->labels, both[i]->n_labels), p->q->word) != 0)
            return err_set(e, ERR_EXISTS,
                           "an object with this name exists and does not belong to stack %s",
                           p->q->word);
        if (p->q->role != ROLE_ADMIN && confine_check(both[i], e) < 0)
            return e->code;
    }
    if (old != NULL && new != NULL && old->mode != new->mode)
        return err_set(e, ERR_PRECONDITION, "service mode change is not allowed: remove it first");
    return 0;
}

/* Of those that it needs with "Restart", one that is restarted or runs; NULL: none. */
static const char *restarted_need(const struct plan *p, const json_t *service)
{
    const char *name;
    json_t *need;
    json_object_foreach(json_get(service, "Needs"), name, need) {
        const char *action = json_str(plan_change(p, "service", name), "Action");
        if (json_is_true(json_get(need, "Restart")) &&
            (strcmp(action, "restart") == 0 || strcmp(action, "run") == 0))
            return name;
    }
    return NULL;
}

static const char *compare(const struct plan *p, const json_t *service, const ServiceSpec *old,
                           const ServiceSpec *new, json_t *change)
{
    json_t *reasons = json_get(change, "Reasons");
    bool restarts = stack_reasons_of_tasks(old, new, reasons);
    const char *need = restarts || new->schedule != NULL ? NULL : restarted_need(p, service);
    if (need != NULL) {
        plan_add_reason(change, json_sprintf("depends_on: it restarts with %s", need));
        /* Any update runs a job again, and a forced one would stop a run in progress. */
        json_object_set_new(change, "Force", json_boolean(!spec_is_job(new)));
    }
    stack_reasons_of_service(old, new, old, reasons);
    if (new->schedule != NULL)
        return json_array_size(reasons) > 0 ? "update" : "none";
    if (spec_is_job(new) && p->runs_jobs && json_array_size(reasons) == 0)
        plan_add_reason(change, json_string("a job runs with every deploy"));
    if (json_array_size(reasons) == 0)
        return "none";
    return spec_is_job(new) ? "run" : restarts || need != NULL ? "restart" : "update";
}

/* The cause of a failure may have been corrected outside the stack file, so a deploy tries again
 * what the swarm has given up. A pause by a person or by a gate stands. Returns the action. */
static const char *retry(const struct plan *p, const struct service *svc, const char *action,
                         json_t *change)
{
    const UpdateStatus *u = svc->o->update_status;
    const enum health_state health =
        service_health(p->store, svc, service_counts(p->store, svc), loop_wall_ns(p->q->api->loop))
            .state;
    const bool has_update_failed = rollout_is_paused(svc->o) && !rollout_is_rollback(svc->o) &&
                                   (u->cause == UPDATE_STATUS__CAUSE__TASK_FAILED ||
                                    u->cause == UPDATE_STATUS__CAUSE__DEADLINE);
    /* A forced update would also interrupt or repeat the work of the slots that have not failed. */
    bool have_all_failed = health == HEALTH_FAILED && !rollout_is_paused(svc->o);
    for (const struct task *t = store_service_tasks(p->store, svc); have_all_failed && t != NULL;
         t = store_next_of_service(p->store, t))
        have_all_failed = t->state > TASK_STATE__COMPLETE ||
                          (t->state == TASK_STATE__COMPLETE && t->spec != svc->spec);
    if (!has_update_failed && !have_all_failed)
        return action;
    plan_add_reason(change, json_string("it has failed, and is tried again"));
    if (health != HEALTH_FAILED && health != HEALTH_CRASH_LOOP && health != HEALTH_RESTARTING)
        return "update"; /* any change resumes a paused update */
    json_object_set_new(change, "Force", json_true());
    return "restart";
}

static int admit(struct plan *p, ServiceSpec *new, const struct service *old, struct err *e)
{
    const char *login = json_string_value(json_object_get(p->logins, new->name));
    if (p->q->role != ROLE_ADMIN && old != NULL &&
        confine_check_commands(p->q->api->store, old, new, e) < 0)
        return ERR_DENIED;
    int rv = schedule_spec_check(p->q->api, new, old != NULL ? old->o->spec : NULL, e);
    p->must_wait |= rv == ZONES_WAIT;
    if (rv == 0)
        rv = admission_check(p->q, new, old, login, e);
    p->must_wait |= rv == ADMISSION_WAIT;
    return rv;
}

/* What Docker's routes check only of a service that is sent. */
static int check_sent(struct plan *p, const struct planned *service, struct err *e)
{
    const struct service *old = service->old;
    ServiceSpec *spec = service->spec;
    if (strlen(spec->json) > (size_t)SPEC_BODY_BYTES)
        return err_set(e, ERR_LIMIT,
                       "its spec is larger than 512 KiB, besides its ranges of ports");
    if (json_is_true(json_get(service->change, "Force")))
        edited_spec_force(spec);
    userns_spec_mark_role(old, p->q->role == ROLE_ADMIN, spec->task);
    if ((old == NULL && rejections_check_new(spec, e) < 0) ||
        (spec->n_ports > 0 && ports_check_free(p->q, spec, old, e) < 0))
        return e->code;
    if (p->wanted != NULL && json_get(service->change, "Force") == NULL)
        return 0; /* plan_service() has admitted this very spec */
    if (p->wanted == NULL && scoped_check_spec(p->q, spec, NULL, e) < 0)
        return e->code;
    return admit(p, spec, old, e) < 0 ? e->code : 0;
}

int plan_add_service(struct plan *p, struct planned service, const ServiceSpec *spec, struct err *e)
{
    service.spec = spec != NULL ? service_spec_copy(spec) : NULL;
    json_incref(service.needs);
    p->services = xreallocarray(p->services, p->n_services + 1, sizeof(*p->services));
    p->services[p->n_services++] = service;
    const bool changes = spec != NULL || plan_does(service.change, "remove");
    if (changes && service.old != NULL && p->q->role != ROLE_ADMIN &&
        confine_check_service(p->store, service.old, e) < 0)
        return e->code;
    return spec != NULL ? check_sent(p, &service, e) : 0;
}

/* An unchanged service is not sent, for its previous spec would be lost; unless for a new login. */
static bool is_sent(const struct plan *p, const struct service *svc, const json_t *change)
{
    if (!plan_does(change, "none"))
        return true;
    const char *login = json_string_value(json_object_get(p->logins, svc->o->spec->name));
    return login != NULL && strcmp(login, svc->o->registry_auth) != 0 &&
           (p->runs_jobs || !spec_is_job(svc->o->spec));
}

bool plan_is_migration(const json_t *wanted, const ServiceSpec *spec)
{
    const RestartPolicy *restart = spec->task->restart;
    size_t i;
    json_t *service;
    if (!spec_is_job(spec) || spec->schedule != NULL)
        return false;
    json_array_foreach(json_get(wanted, "Services"), i, service)
        if (json_object_get(json_get(service, "Needs"), spec->name) != NULL)
            return true;
    return restart != NULL && restart->condition == RESTART_POLICY__CONDITION__NONE;
}

/* On a newer schema an old migration fails, which would block the rollback, or drops what it does
 * not know. An unchanged one that failed in the last deploy would block it too. */
static bool leave_migration(struct plan *p, const json_t *service, const struct service *svc,
                            const ServiceSpec *spec)
{
    if (!p->leaves_migrations || !plan_is_migration(p->wanted, spec))
        return false;
    CLEANUP(json_decrefp) json_t *change = json_pack("{s[]}", "Reasons");
    const bool is_same =
        svc != NULL && strcmp(compare(p, service, svc->o->spec, spec, change), "none") == 0;
    if (is_same && p->is_last_good)
        return false;
    CLEANUP(freep)
    char *text =
        xasprintf("job %s does not run in its old version; --run-jobs runs it", spec->name);
    if (!is_same)
        json_object_set_new(p->warnings, text, json_true());
    stack_wanted_leave(p->wanted, "service", spec->name);
    return true;
}

static void add_warnings(const struct plan *p, json_t *change, const ServiceSpec *new,
                         const struct service *old)
{
    CLEANUP(json_decrefp) json_t *warnings = lookups_take_warnings(p->q);
    if (warnings == NULL)
        warnings = json_array();
    placement_spec_warn(p->q, old, new, p->wanted, warnings);
    route_spec_warn(p->q, new, old != NULL ? old->o->spec : NULL, warnings);
    schedule_spec_warn_of_removal(new, old != NULL ? old->o->spec : NULL, warnings);
    ports_warn_of_opening(new, old != NULL ? old->o->spec : NULL, warnings);
    volume_warn_of_change(new, old != NULL ? old->o->spec : NULL, warnings);
    if (json_array_size(warnings) > 0)
        json_object_set(change, "Warnings", warnings);
}

/* Another node or caller builds another image from the same files. The wanted gets the running one
 * only if that spares a restart, so that a token's build never gets what an admin adds. */
static void keep_same_builds(const struct plan *p, json_t *spec)
{
    const struct service *svc = store_service_named(p->store, json_str(spec, "Name"));
    CLEANUP(json_decrefp) json_t *kept = svc != NULL ? json_deep_copy(spec) : NULL;
    if (svc == NULL || !kept_pin_of_same_inputs(p->q, svc->o->spec, kept))
        return;
    CLEANUP(json_decrefp) json_t *j = shape_normalise(kept, service_shape), *reasons = json_array();
    ServiceSpec *new = NULL;
    if (read_spec(p, j, svc, &new, &(struct err){0}) == 0 &&
        !stack_reasons_of_tasks(svc->o->spec, new, reasons))
        (void)kept_pin_of_same_inputs(p->q, svc->o->spec, spec); /* true, as for the copy */
    object_free(new);
}

static int plan_service(struct plan *p, const json_t *service, json_t *verdicts, struct err *e)
{
    keep_same_builds(p, json_get(service, "Spec"));
    CLEANUP(json_decrefp) json_t *j = shape_normalise(json_get(service, "Spec"), service_shape);
    const char *name = json_str(j, "Name");
    const struct service *svc = store_service_named(p->store, name);
    const ServiceSpec *old = svc != NULL ? svc->o->spec : NULL;
    ServiceSpec *new = NULL;
    if (plan_change(p, "service", name) != NULL)
        return err_set(e, ERR_INVALID, "each service needs a unique name");
    if (plan_resolve_files(p, j, e) < 0 || read_spec(p, j, svc, &new, e) < 0) {
        object_free(new);
        return e->code == ERR_NOT_FOUND ? e->code : err_wrap(e, "service %s", name);
    }
    if (leave_migration(p, service, svc, new)) {
        object_free(new);
        return 0;
    }
    if (check_service(p, old, new, e) < 0 || scoped_check_spec(p->q, new, p->wanted, e) < 0 ||
        stack_claims_check_others(p->q, new, e) < 0 ||
        stray_labels_check(p->store, new, svc, true, e) < 0 ||
        route_spec_check(p->q, new, svc, true, e) < 0 || stack_claims_add(&p->claims, new, e) < 0 ||
        policy_checks_admit(p->store, new, e) < 0 || sticky_spec_admit(p->store, new, e) < 0 ||
        labels_admit_checks(new, e) < 0 || stack_protections_check(p->store, svc, new, e) < 0 ||
        stack_settings_check_first(p, old, new, e) < 0 ||
        disposal_check_mounts(p->store, new, old, e) < 0 ||
        placement_spec_admit(p->q, new, p->wanted, e) < 0 || admit(p, new, svc, e) < 0) {
        object_free(new);
        return err_wrap(e, "service %s", name);
    }
    stack_protections_weigh(p->store, svc, new, verdicts);
    json_t *change = plan_add_change(p, "service", name, "create");
    const char *action = old != NULL ? compare(p, service, old, new, change) : "create";
    if (old != NULL && p->runs_jobs && !spec_is_job(new) && strcmp(action, "restart") != 0)
        action = retry(p, svc, action, change);
    const char *from = old != NULL ? old->task->container->image : NULL;
    add_warnings(p, change, new, svc);
    if (old == NULL)
        stack_reasons_of_routes("", new->routes, json_get(change, "Reasons"));
    if (!spec_is_of_project(new)) /* describe_project_storage() */
        set_storage(p, new, NULL, 0);
    CLEANUP(freep) char *access = host_access_text(new->task->container);
    if (access != NULL)
        plan_set_text(change, "HostAccess", access);
    if (new->schedule != NULL && strcmp(action, "none") != 0)
        plan_add_reason(
            change, json_sprintf("runs at \"%s\" (%s), not with this deploy", new->schedule->cron,
                                 new->schedule->zone[0] != '\0' ? new->schedule->zone : "UTC"));
    if (strcmp(action, "none") == 0 && rollout_is_revert(svc->o)) {
        action = "update";
        plan_add_reason(change, json_string("its failed update is discarded"));
        json_object_set_new(change, "IsBack", json_true());
    }
    if (strcmp(action, "none") == 0 && !spec_is_job(new) && svc->o->n_set_by_hand > 0) {
        action = "update";
        plan_add_reason(change, json_string("the file takes over what was set by hand"));
    }
    if (strcmp(action, "restart") == 0) {
        CLEANUP(freep) char *update = update_spec_text(p->q->api, svc, new);
        plan_set_text(change, "Update", update);
    }
    plan_set_text(change, "Action", action);
    plan_set_seal(p, change, j);
    if (svc != NULL)
        plan_set_present(change, svc->id, svc->o->version);
    json_object_set_new(change, "Image",
                        json_pack("{ss* ss}", "From", from, "To", new->task->container->image));
    const struct planned planned = {.old = svc,
                                    .change = change,
                                    .needs = json_get(service, "Needs"),
                                    .is_migration = plan_is_migration(p->wanted, new)};
    int rv = plan_add_service(p, planned, is_sent(p, svc, change) ? new : NULL, e);
    bool stays = new->schedule != NULL || strcmp(action, "none") == 0 ||
                 (strcmp(action, "update") == 0 && old->replicas == new->replicas);
    if (rv == 0 && stays && !plan_does(change, "none")) { /* check_data() has the others */
        CLEANUP(json_decrefp) json_t *unused = json_array();
        rv = data_check_change(p->q, &(struct data_change){.old = svc, .spec = new}, unused, e);
    }
    if (!stays) {
        add_move(p, change, svc, new);
    } else if (spec_is_of_project(new)) {
        p->stayers = xreallocarray(p->stayers, p->n_stayers + 1, sizeof(*p->stayers));
        p->stayers[p->n_stayers++] = (struct foreseen){.old = svc, .spec = new};
    } else {
        object_free(new);
    }
    return rv < 0 ? err_wrap(e, "service %s", name) : 0;
}

/* ---------------------------------------------------------------- what is not wanted */

static bool is_pruned(const struct plan *p, const char *kind, const char *name)
{
    return p->prunes && !stack_wanted_is_left(p->wanted, kind, name);
}

json_t *plan_add_unwanted(struct plan *p, const char *kind, const char *name)
{
    json_t *change = plan_add_change(p, kind, name, is_pruned(p, kind, name) ? "remove" : "keep");
    if (!p->prunes && p->only == NULL)
        plan_add_reason(change, json_string("not in the files; --prune removes it"));
    return change;
}

static int plan_unwanted_services(struct plan *p, struct err *e)
{
    for (const struct service *svc = stack_next_service(p->store, p->q->word, NULL); svc != NULL;
         svc = stack_next_service(p->store, p->q->word, svc)) {
        if (plan_change(p, "service", svc->o->spec->name) != NULL)
            continue;
        json_t *change = plan_add_unwanted(p, "service", svc->o->spec->name);
        plan_set_present(change, svc->id, svc->o->version);
        if (!plan_does(change, "remove"))
            continue;
        if (check_service(p, svc->o->spec, NULL, e) < 0 ||
            plan_add_service(p, (struct planned){.old = svc, .change = change}, NULL, e) < 0)
            return e->code;
        add_move(p, change, svc, NULL);
    }
    return 0;
}

/* ---------------------------------------------------------------- ports and routes */

/* The services that stay as they are come first, so that a conflict is blamed on one in the files.
 */
static void claim_for_kept(struct plan *p)
{
    CLEANUP(json_decrefp) json_t *listed = stack_wanted_services(p->wanted);
    for (const struct service *svc = NULL; (svc = stack_next_service(p->store, p->q->word, svc));) {
        const char *name = svc->o->spec->name;
        if (stack_wanted_is_left(p->wanted, "service", name) ||
            (!p->prunes && json_object_get(listed, name) == NULL))
            (void)stack_claims_add(&p->claims, svc->o->spec, NULL);
    }
}

static void note_heirs(struct plan *p)
{
    for (const struct service *svc = NULL; (svc = stack_next_service(p->store, p->q->word, svc));) {
        CLEANUP(json_decrefp) json_t *heirs = stack_claims_successors(&p->claims, svc->o->spec);
        if (json_object_size(heirs) > 0)
            json_object_set(plan_change(p, "service", svc->o->spec->name), "RoutesGoTo", heirs);
    }
}

/* ---------------------------------------------------------------- data */

static int check_data(const struct plan *p, struct err *e)
{
    const size_t n = json_array_size(p->changes_of_moves);
    const size_t n_all = n + p->n_stayers;
    CLEANUP(freep) struct data_change *all = xcalloc(n_all + 1, sizeof(*all));
    for (size_t i = 0; i < n_all; i++) {
        const struct foreseen *f = i < n ? &p->moves[i] : &p->stayers[i - n];
        all[i] = (struct data_change){.old = f->old, .spec = f->spec};
    }
    for (size_t i = 0; i < n_all; i++) {
        json_t *change = i < n ? json_array_get(p->changes_of_moves, i)
                               : plan_change(p, "service", all[i].spec->name);
        CLEANUP(json_decrefp) json_t *warnings = json_array();
        if ((i < n && all[i].spec != NULL && data_check_change(p->q, &all[i], warnings, e) < 0) ||
            (i < n && data_check_among(p->q, all, n, i, warnings, e) < 0) ||
            data_check_sharing(p->q, all, n_all, i, warnings, e) < 0)
            return err_wrap(e, "service %s", json_str(change, "Name"));
        if (json_array_size(warnings) == 0)
            continue;
        json_object_set_new(change, "DataWarnings", json_copy(warnings));
        json_array_extend(warnings, json_get(change, "Warnings"));
        json_object_set(change, "Warnings", warnings);
    }
    for (const struct service *svc = NULL; (svc = stack_next_service(p->store, p->q->word, svc));) {
        const char *name = svc->o->spec->name;
        const bool is_kept =
            plan_does(plan_change(p, "service", name), "keep") &&
            !(plan_leaves(p, name) && stack_wanted_is_left(p->wanted, "service", name));
        for (size_t i = 0; is_kept && i < n; i++)
            if (all[i].old == NULL && data_check_renaming(p->q, all[i].spec, svc, e) < 0)
                return err_wrap(e, "service %s", all[i].spec->name);
    }
    return 0;
}

/* This needs all specs, because the labels of one service count for those that share its data. */
static void describe_project_storage(const struct plan *p)
{
    const size_t n_moves = json_array_size(p->changes_of_moves);
    const size_t n = n_moves + p->n_stayers;
    CLEANUP(freep) struct foreseen *all = xcalloc(n + 1, sizeof(*all));
    for (size_t i = 0; i < n; i++)
        all[i] = i < n_moves ? p->moves[i] : p->stayers[i - n_moves];
    for (size_t i = 0; i < n; i++)
        if (all[i].spec != NULL && spec_is_of_project(all[i].spec))
            set_storage(p, all[i].spec, all, n);
}

/* ---------------------------------------------------------------- where tasks would go */

static void on_foreseen(void *arg, size_t i, struct id node_id, uint64_t tasks, const char *why)
{
    const struct plan *p = arg;
    json_t *placement = json_inside(json_array_get(p->changes_of_moves, i), "Placement");
    json_t *nodes = json_inside(placement, "Nodes");
    const struct node *n = store_node(p->store, node_id);
    if (n == NULL) {
        json_object_set_new(placement, "Unplaced", json_integer((json_int_t)tasks));
        plan_set_text(placement, "Why", why);
        return;
    }
    struct id_text id = id_text(node_id);
    const char *host = n->o->description != NULL ? n->o->description->hostname : id.s;
    json_int_t namesakes = json_integer_value(json_object_get(nodes, host));
    json_object_set_new(nodes, host, json_integer(namesakes + (json_int_t)tasks));
}

int plan_make(struct plan *p, struct err *e)
{
    size_t i;
    json_t *service;
    if (stack_check_wanted(p->wanted, e) < 0 || (p->only != NULL && plan_narrow(p, e) < 0) ||
        scoped_check_wanted(p->q, p->wanted, e) < 0 || stack_settings_wanted(p, p->wanted, e) < 0 ||
        plan_resources(p, e) < 0)
        return e->code;
    claim_for_kept(p);
    CLEANUP(json_decrefp) json_t *verdicts = json_object();
    json_array_foreach(json_get(p->wanted, "Services"), i, service) {
        const json_t *spec = json_get(service, "Spec");
        if (plan_resolve_files(p, spec, e) < 0 || /* for the revision */
            (!stack_wanted_is_left(p->wanted, "service", json_str(spec, "Name")) &&
             plan_service(p, service, verdicts, e) < 0))
            return e->code;
    }
    if (stack_protections_check_heirs(verdicts, e) < 0 || plan_unwanted_services(p, e) < 0 ||
        plan_check_left(p, e) < 0 || check_data(p, e) < 0)
        return e->code;
    describe_project_storage(p);
    note_heirs(p);
    plan_unwanted_resources(p);
    return 0;
}

bool plan_finish(struct plan *p)
{
    const struct api *a = p->q->api;
    if (p->must_wait) {
        request_postpone_or_end(p->q);
        return false;
    }
    if (a->ops->foresee == NULL || p->wanted == NULL ||
        a->ops->foresee(a->arg, p->moves, json_array_size(p->changes_of_moves), on_foreseen, p))
        return true;
    if (!request_wait(p->q))
        reply_verdict(p->q, ERR_NOT_LEADER, "");
    return false;
}

json_t *plan_list(const struct plan *p)
{
    json_t *list = json_array(), *change;
    const char *key;
    json_object_foreach(p->changes, key, change)
        json_array_append(list, change);
    return list;
}

void stacks_plan(struct request *q)
{
    CLEANUP(json_decrefp) json_t *body = stack_body(q, stack_plan_shape);
    struct err e = {0};
    if (body == NULL)
        return;
    CLEANUP(plan_done) struct plan p = plan_of(q, body);
    if (plan_make(&p, &e) < 0)
        reply_error(q, &e);
    else if (plan_finish(&p))
        reply_value(q, 200, plan_list(&p));
}
