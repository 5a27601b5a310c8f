/* jobs.c - see jobs.h. No handler here changes a service's spec or version, and none can conflict
 * with the orchestrator: the store applies each to the state that it has then. */
#include "manager/schedule/api/jobs.h"

#include <inttypes.h>

#include "common/time_units.h"
#include "manager/api/encode/encode.h"
#include "manager/api/request/caller.h"
#include "manager/api/request/scoped.h"
#include "manager/api/request/subject.h"
#include "manager/api/services/services.h"
#include "manager/schedule/state/schedule.h"
#include "manager/store/job.h"
#include "manager/trust/api/admission.h"

/* ---- reading */

static void opt_time(struct json_writer *w, const char *key, int64_t ns)
{
    if (ns != 0)
        jw_key_time(w, key, ns);
}

static void write_run_members(struct json_writer *w, const ScheduledRun *run)
{
    jw_key_uint(w, "Number", run->number);
    jw_key_string(w, "Result", run_result_name(run));
    opt_time(w, "Due", run->due_s * SECOND_NS);
    opt_time(w, "StartedAt", run->started_at_ns);
    opt_time(w, "EndedAt", run->ended_at_ns);
    if (run->has_exit_code)
        jw_key_int(w, "ExitCode", run->exit_code);
    jw_opt_int(w, "Count", (int64_t)run->count);
    jw_opt_string(w, "Message", run->message);
    jw_opt_string(w, "Who", run->who);
}

static void write_job_members(struct json_writer *w, const struct service *svc, int64_t now_ns)
{
    static const char *const overlaps[] = {"forbid", "allow", "replace"};
    const ServiceSpec *spec = svc->o->spec;
    const JobSchedule *schedule = spec->schedule;
    const ScheduleState *st = svc->o->schedule;
    jw_key_string(w, "ID", id_text(svc->id).s);
    jw_key_string(w, "Name", spec->name);
    jw_key_string(w, "Stack", scoped_stack_of(spec));
    jw_key_string(w, "Mode", service_mode_name(spec->mode));
    jw_key_string(w, "Schedule", schedule->cron);
    jw_key_string(w, "TimeZone", schedule->zone[0] != '\0' ? schedule->zone : "UTC");
    jw_key_string(w, "Overlap", JW_WORD(overlaps, schedule->overlap));
    jw_opt_int(w, "Timeout", schedule->timeout_ns);
    jw_opt_int(w, "MaxDelay", schedule->late_ns != INT64_MAX ? schedule->late_ns : 0);
    jw_key_string(w, "State",
                  schedule_is_stopped(spec) ? "stopped"
                  : st->is_paused           ? "paused"
                                            : "active");
    jw_opt_string(w, "Problem", st->problem);
    jw_key_bool(w, "Failing", st->troubled_through != 0);
    jw_key_uint(w, "Running", schedule_count_open(st));
    opt_time(w, "NextRun", schedule_next_ns(svc->o, now_ns));
    opt_time(w, "LastSuccess", st->succeeded_at_ns);
    if (st->n_runs > 0) {
        jw_key_object(w, "LastRun");
        write_run_members(w, st->runs[st->n_runs - 1]);
        jw_end(w, '}');
    }
}

void jobs_write(struct json_writer *w, const struct service *svc, int64_t now_ns)
{
    jw_begin(w, '{');
    write_job_members(w, svc, now_ns);
    jw_end(w, '}');
}

static void add_job(struct request *q, const void *wanted, struct id id, struct json_writer *w)
{
    const struct service *svc = store_service(q->api->store, id);
    (void)wanted;
    if (svc != NULL && service_is_scheduled(svc) && scoped_sees_service(&q->scope, svc))
        jobs_write(w, svc, loop_wall_ns(q->api->loop));
}

void jobs_list(struct request *q)
{
    static const struct listing_kind kind = {.cost = 16, .add = add_job, .free_wanted = free};
    struct listing *l = listing_new(q, &kind, NULL);
    for (const struct service *svc = store_next_service(q->api->store, NULL); svc != NULL;
         svc = store_next_service(q->api->store, svc))
        if (service_is_scheduled(svc))
            listing_add(l, svc->id);
    listing_send(l);
}

/* NULL after answering. */
static const struct service *find_job(struct request *q)
{
    const struct service *svc = services_find(q);
    struct err e;
    if (svc == NULL || service_is_scheduled(svc))
        return svc;
    err_set(&e, ERR_NOT_FOUND, "service %s has no schedule%s", svc->o->spec->name,
            spec_is_job(svc->o->spec) ? ": run it again with `swarm service update --force`" : "");
    reply_error(q, &e);
    return NULL;
}

static void write_tasks(struct json_writer *w, const struct store *s, const struct service *svc,
                        const ScheduledRun *run)
{
    jw_key_array(w, "Tasks");
    for (const struct task *t = store_service_tasks(s, svc); t != NULL;
         t = store_next_of_service(s, t)) {
        if (task_run_number(t) != run->number)
            continue;
        jw_begin(w, '{');
        jw_key_string(w, "ID", id_text(t->id).s);
        jw_key_uint(w, "Slot", task_slot_shown(t));
        jw_key_string(w, "NodeID", id_is_none(t->node_id) ? "" : id_text(t->node_id).s);
        jw_key_string(w, "State", task_state_name(task_state(t)));
        jw_key_bool(w, "HasContainer", task_has_container(t));
        jw_opt_string(w, "Err", t->error);
        jw_end(w, '}');
    }
    jw_end(w, ']');
}

void jobs_inspect(struct request *q)
{
    const struct service *svc = find_job(q);
    struct json_writer w = {0};
    if (svc == NULL)
        return;
    jw_begin(&w, '{');
    write_job_members(&w, svc, loop_wall_ns(q->api->loop));
    jw_key_array(&w, "Runs");
    for (size_t i = 0; i < svc->o->schedule->n_runs; i++) {
        jw_begin(&w, '{');
        write_run_members(&w, svc->o->schedule->runs[i]);
        write_tasks(&w, q->api->store, svc, svc->o->schedule->runs[i]);
        jw_end(&w, '}');
    }
    jw_end(&w, ']');
    jw_end(&w, '}');
    reply_json(q, 200, &w);
}

/* ---- changing */

static void propose_edit(struct request *q, const struct service *svc, EditSchedule *edit,
                         void (*done)(struct request *q))
{
    Change *c = change_new(loop_wall_ns(q->api->loop));
    edit->service_id = svc->o->id;
    change_edit_schedule(c, edit);
    subject_set(q, svc->o->spec->name, svc->o->id);
    propose(q, c, done);
}

static void on_requested(struct request *q)
{
    const struct service *svc = find_job(q);
    struct json_writer w = {0};
    struct err e;
    if (svc == NULL)
        return;
    for (size_t i = 0; i < svc->o->schedule->n_runs; i++) {
        const ScheduledRun *run = svc->o->schedule->runs[i];
        if (!id_equal(field_id(run->request_id), q->id))
            continue;
        jw_begin(&w, '{');
        jw_key_uint(&w, "Number", run->number);
        jw_end(&w, '}');
        reply_json(q, 201, &w);
        return;
    }
    err_set(&e, ERR_NOT_FOUND, "this request has started a run before, which is no longer kept");
    reply_error(q, &e);
}

static int check_may_run(const struct service *svc, struct err *e)
{
    const ServiceSpec *spec = svc->o->spec;
    size_t n_open = schedule_count_open(svc->o->schedule);
    if (schedule_is_stopped(spec))
        return err_set(e, ERR_PRECONDITION, "job %s is stopped: use `swarm stack start` first",
                       spec->name);
    if (n_open >=
        (spec->schedule->overlap == JOB_SCHEDULE__OVERLAP__FORBID ? 1 : SCHEDULE_OPEN_MAX))
        return err_set(e, ERR_EXISTS,
                       "job %s is running, and allows no further run: wait for it, or use `swarm "
                       "job stop`",
                       spec->name);
    return 0;
}

void jobs_run(struct request *q)
{
    if (repeat_is_answered(q, on_requested))
        return;
    const struct service *svc = find_job(q);
    struct err e = {0};
    if (svc == NULL || !services_check_role(q, NULL, svc))
        return;
    if (!q->tried && check_may_run(svc, &e) < 0) { /* else the run may be this request's own */
        reply_error(q, &e);
        return;
    }
    ServiceSpec *judged = service_spec_copy(svc->o->spec); /* as any job that is run again */
    if (!admission_admit(q, judged, svc, NULL))
        return;
    object_free(judged);
    CLEANUP(freep) char *who = caller_name(q);
    ScheduledRun run = SCHEDULED_RUN__INIT;
    run.who = who;
    run.request_id = (ProtobufCBinaryData){ID_BYTES, q->id.b};
    EditSchedule edit = EDIT_SCHEDULE__INIT;
    edit.kind = EDIT_SCHEDULE__KIND__REQUEST_RUN;
    edit.run = &run;
    propose_edit(q, svc, &edit, on_requested);
}

static void edit_job(struct request *q, EditSchedule__Kind kind)
{
    if (repeat_is_answered(q, reply_ok))
        return;
    const struct service *svc = find_job(q);
    EditSchedule edit = EDIT_SCHEDULE__INIT;
    edit.kind = kind;
    if (svc != NULL && services_check_role(q, NULL, svc))
        propose_edit(q, svc, &edit, reply_ok);
}

void jobs_pause(struct request *q)
{
    edit_job(q, EDIT_SCHEDULE__KIND__PAUSE);
}

void jobs_resume(struct request *q)
{
    edit_job(q, EDIT_SCHEDULE__KIND__RESUME);
}

void jobs_stop(struct request *q)
{
    edit_job(q, EDIT_SCHEDULE__KIND__STOP_RUNS);
}
