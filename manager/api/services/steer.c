/* steer.c - POST /swarm.v1/services/{id}/pause, resume, promote and abort: an update by hand.
 *
 * Each is asked of the service at a `version`, as an update is, so that a command that is sent
 * twice is done once. The spec stays as it is, unless the update is aborted. */
#include <stdlib.h>

#include "common/mem.h"
#include "manager/api/request/caller.h"
#include "manager/api/services/services.h"
#include "manager/api/spec/update_spec.h"
#include "manager/orchestrator/state/update_defaults.h"
#include "manager/routes/spec/route_spec.h"
#include "manager/rules/rollout.h"
#include "manager/trust/api/admission.h"
#include "manager/volumes/spec/data_checks.h"

/* Edits the copy `o`; false after answering. */
typedef bool (*steer_fn)(struct request *q, const struct service *svc, Service *o);

static bool refuse(struct request *q, const Service *o, const char *what)
{
    struct err e;
    err_set(&e, ERR_PRECONDITION, "service %s has no %s%s%s", o->spec->name, what,
            o->update_status != NULL ? ": " : "",
            o->update_status != NULL ? o->update_status->message : "");
    reply_error(q, &e);
    return false;
}

static bool pause_it(struct request *q, const struct service *svc, Service *o)
{
    (void)svc;
    if (!rollout_is_under_way(o))
        return refuse(q, o, "update in progress");
    CLEANUP(freep) char *who = caller_name(q);
    rollout_pause(o, who);
    return true;
}

/* Makes it an ordinary rollback, which forgets the failed spec. */
static void accept_revert(Service *o)
{
    o->update_status->is_revert = false;
    object_free(STEAL(o->previous_spec));
    field_set(&o->previous_registry_auth, "");
}

/* Begins a reverted update again. */
static bool retry_it(struct request *q, const struct service *svc, Service *o)
{
    ServiceSpec *failed = services_former_spec(q, svc, svc->o->previous_spec);
    if (failed == NULL || !services_check_role(q, failed, svc) ||
        !admission_admit(q, failed, svc, svc->o->previous_registry_auth))
        return false;
    CLEANUP(freep) char *who = caller_name(q);
    const struct rollout_edit edit = {.spec = failed,
                                      .registry_auth = svc->o->previous_registry_auth,
                                      .who = who,
                                      .what = "the failed update again",
                                      .lacks_memory = update_spec_lacks_memory(q->api, svc),
                                      .now_ns = loop_wall_ns(q->api->loop)};
    data_note_database(q, &(struct data_change){.old = svc, .spec = failed}, o);
    update_spec_replace(q->api, o, svc, &edit);
    return true;
}

static bool resume_it(struct request *q, const struct service *svc, Service *o)
{
    if (!rollout_is_paused(o))
        return rollout_is_revert(o) ? retry_it(q, svc, o) : refuse(q, o, "paused update");
    if (rollout_is_revert(o))
        accept_revert(o);
    rollout_resume(o, loop_wall_ns(q->api->loop));
    return true;
}

static bool promote_it(struct request *q, const struct service *svc, Service *o)
{
    (void)svc;
    if (!rollout_is_under_way(o) || rollout_step(o) == NULL)
        return refuse(q, o, "canary or blue-green update in a step");
    rollout_promote(o, loop_wall_ns(q->api->loop));
    return true;
}

static bool abort_it(struct request *q, const struct service *svc, Service *o)
{
    if (rollout_is_revert(o) && !rollout_is_paused(o)) {
        accept_revert(o);
        return true;
    }
    if (rollout_is_rollback(o) || (!rollout_is_under_way(o) && !rollout_is_paused(o)))
        return refuse(q, o, "update to abort");
    ServiceSpec *proven = services_former_spec(q, svc, rollout_proven_spec(svc->o));
    if (proven == NULL || !services_check_role(q, proven, svc))
        return false;
    /* A copy is checked: pinning the spec would replace the tasks that still run it. */
    ServiceSpec *checked = service_spec_copy(proven);
    if (!admission_admit(q, checked, svc, NULL)) {
        object_free(proven);
        return false;
    }
    object_free(checked);
    route_spec_warn_of_users(q, proven, svc->o->spec);
    CLEANUP(freep) char *who = caller_name(q);
    CLEANUP(freep) char *message = xasprintf("update aborted by %s", who);
    const struct rollout_failure f = {
        .cause = UPDATE_STATUS__CAUSE__BY_HAND, .message = message, .who = who};
    rollout_go_back(o, &f, loop_wall_ns(q->api->loop));
    object_free(o->spec);
    o->spec = proven;
    return true;
}

static void steer(struct request *q, steer_fn edit)
{
    if (repeat_is_answered(q, reply_ok))
        return;
    uint64_t version;
    if (!request_version(q, "service", &version))
        return;
    const struct service *svc = services_find(q);
    if (svc == NULL || !services_check_role(q, NULL, svc))
        return;
    Service *o = service_copy(svc->o);
    /* Of another version the store says that it is out of sequence, or that this was done. */
    if (version == svc->o->version && !edit(q, svc, o)) {
        object_free(o);
        return;
    }
    Change *c = change_new(loop_wall_ns(q->api->loop));
    change_require_version(c, OBJECT_KIND__OBJECT_SERVICE, svc->id,
                           version == svc->o->version ? version : 0);
    change_require_spec(c, svc->id, o->spec);
    change_put_service(c, o);
    propose(q, c, reply_ok);
}

void services_pause(struct request *q)
{
    steer(q, pause_it);
}

void services_resume(struct request *q)
{
    steer(q, resume_it);
}

void services_promote(struct request *q)
{
    steer(q, promote_it);
}

void services_abort(struct request *q)
{
    steer(q, abort_it);
}
