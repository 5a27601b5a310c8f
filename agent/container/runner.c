/* runner.c - see runner.h. */
#include "agent/container/runner.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/container/connect.h"
#include "agent/container/container_log.h"
#include "agent/container/fill.h"
#include "agent/container/spec/resolve.h"
#include "agent/logs/log_forwarder.h"
#include "agent/network/overlay/overlay.h"
#include "agent/secret/secrets.h"
#include "agent/standalone/standalone.h"
#include "agent/volume/volume.h"
#include "common/disk/reach.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/network/network_address.h"

/* ---------------------------------------------------------------- the executor's verbs */

struct runner *runner_of(struct executor *x)
{
    return CONTAINER_OF(x, struct runner, executor);
}

/* Its program has begun, and if it is over we know how it ended. */
static bool has_run(const struct unit *u)
{
    struct container_info info;
    return u->phase == UNIT_RUNNING ||
           (u->phase == UNIT_ENDED &&
            runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0 && !info.never_ran &&
            !info.lost);
}

static void x_prepare(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *old = unit_find(r, t->id);
    if (old == NULL) {
        unit_begin(r, t, req);
        return;
    }
    assert(old->step == NULL);
    old->claimed = true;
    old->step = req;
    if (has_run(old)) { /* an earlier swarmd was killed before the disk said so */
        unit_answer(old, &old->step, 0, NULL);
        return;
    }
    /* What it left half-made goes first; unclaimed, it may be on its way out already. */
    old->task = t;
    run_remove(old);
}

/* The unit of a task, ready for a step; NULL: answered already. */
static struct unit *take_step(struct executor *x, const struct executor_task *t,
                              struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *u = unit_find(r, t->id);
    struct err e = {0};
    if (u == NULL || u->phase == UNIT_REMOVING) {
        err_set(&e, ERR_NOT_FOUND, "the container of task %s is gone", id_text(t->id).s);
        unit_answer_none(r, req, e.code, &e);
        return NULL;
    }
    assert(u->step == NULL);
    u->step = req;
    return u;
}

static void x_start(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct unit *u = take_step(x, t, req);
    if (u != NULL)
        run_start(u);
}

static void x_wait(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct unit *u = take_step(x, t, req);
    if (u != NULL)
        run_wait(u);
}

static void x_shutdown(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *u = unit_find(r, t->id);
    if (u != NULL)
        u->claimed = true; /* no sweep cuts its grace period short, or takes its log */
    if (u == NULL || u->phase == UNIT_ENDED) {
        unit_answer_none(r, req, 0, NULL);
        return;
    }
    assert(u->end == NULL);
    u->end = req;
    if (u->phase == UNIT_REMOVING)
        u->stopping = u->step != NULL; /* the prepare that waits for it does not come */
    else if (u->phase < UNIT_CREATED)
        prepare_cancel(u);
    else if (u->phase == UNIT_RUNNING)
        run_stop(u);
    else if (u->step == NULL)
        run_remove(u); /* it never ran: nothing of it is worth keeping */
    else
        u->stopping = true; /* being started this moment: run_start()'s answer goes on from here */
}

static void x_remove(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *u = unit_find(r, t->id);
    if (u == NULL) {
        unit_answer_none(r, req, 0, NULL);
        return;
    }
    assert(u->end == NULL);
    u->end = req;
    run_remove(u);
}

static bool went_with_host(struct runner *r, const struct unit *u)
{
    struct container_info info;
    return runtime_inspect(r->runtime, u->id, &info, NULL) == 0 && info.lost;
}

static void x_adopt(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *u = unit_find(r, t->id);
    if (u == NULL || u->phase == UNIT_REMOVING) {
        req->found = FOUND_NOTHING;
        unit_answer_none(r, req, 0, NULL);
        return;
    }
    u->claimed = true;
    req->found = u->phase == UNIT_RUNNING   ? FOUND_RUNNING
                 : u->phase == UNIT_CREATED ? FOUND_CREATED
                 : went_with_host(r, u)     ? FOUND_LOST
                                            : FOUND_EXITED;
    struct executor_req *again = req;
    unit_answer(u, &again, 0, NULL);
}

static void remove_unclaimed(struct unit *u)
{
    if (u->claimed || u->phase == UNIT_REMOVING)
        return;
    log_info("container %.12s: no task wants it -> removed", u->id);
    run_remove(u);
}

static void x_sweep(struct executor *x)
{
    struct runner *r = runner_of(x);
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        remove_unclaimed(u);
    attachment_executor.sweep(x);
}

/* ---------------------------------------------------------------- taking in what is there */

static void on_exit_event(void *arg, const struct container_info *info)
{
    struct runner *r = arg;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (strcmp(u->id, info->id) == 0) {
            unit_log_update(u);
            if (u->standalone != NULL)
                standalone_on_exit(u->standalone);
            else
                run_on_exit(u);
            return;
        }
}

static void on_secrets_come(void *arg)
{
    struct runner *r = arg;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (u->phase == UNIT_FILES && !r->closing)
            prepare_go_on(u);
}

static void x_on_renewal(struct executor *x)
{
    on_secrets_come(runner_of(x));
}

static void take_in_standalone(struct runner *r, const struct container_info *info)
{
    const struct unit *u = unit_by_ref(r, info->id, NULL);
    if (u != NULL && u->standalone != NULL)
        standalone_found(u->standalone, info);
    else
        log_warn("container %.12s: nothing says what it is -> left alone", info->id);
}

static void take_in(void *arg, const struct container_info *info)
{
    struct runner *r = arg;
    struct record rec;
    struct err e = {0};
    if (info->note != NULL && strcmp(info->note, STANDALONE_NOTE) == 0) {
        take_in_standalone(r, info);
        return;
    }
    if (strlen(info->id) != EXECUTOR_CONTAINER_ID_CHARS || info->note == NULL ||
        record_parse(&rec, info->note, &e) < 0) {
        log_warn("container %.12s: not one of ours (%s) -> left alone", info->id,
                 info->note == NULL ? "it has no note" : e.msg);
        return;
    }
    struct unit *u = unit_new(r);
    snprintf(u->id, sizeof(u->id), "%s", info->id);
    u->record = rec;
    u->phase = info->state == CONTAINER_RUNNING   ? UNIT_RUNNING
               : info->state == CONTAINER_CREATED ? UNIT_CREATED
                                                  : UNIT_ENDED;
}

static void on_taken_in(struct runner *r)
{
    if (--r->n_again == 0)
        overlay_sweep(r->overlay);
}

static bool is_on_overlay(const struct unit *u)
{
    struct id ids[TASK_NETWORKS_MAX];
    return u->phase < UNIT_ENDED &&
           (u->record.has_resolver || (u->standalone != NULL && u->standalone->o->keeps_resolver) ||
            (launch_net(u->record.spec) == NET_PRIVATE &&
             task_networks(u->record.spec->spec, ids) > 0));
}

/* Nobody waits for it: they work meanwhile, and what they ask their name server waits there. */
static void reconnect_overlays(struct runner *r)
{
    if (r->overlay == NULL)
        return;
    r->n_again = 1; /* until all are counted */
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (is_on_overlay(u)) {
            r->n_again++;
            connect_again(u, on_taken_in);
        }
    on_taken_in(r);
}

static void on_reconciled(void *arg, const char *container_id, const struct network_attachment *a,
                          int rv, const struct err *e)
{
    struct runner *r = arg;
    if (container_id == NULL) {
        if (!r->closing)
            r->opened(r->opened_arg, rv, e);
        runner_work_done(r);
        return;
    }
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (strcmp(u->id, container_id) == 0)
            unit_set_attachment(u, a);
}

static void reconcile_network(struct runner *r)
{
    size_t n = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        n++;
    struct network_live *live = xcalloc(n + 1, sizeof(*live));
    n = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        struct container_info info;
        if (u->phase >= UNIT_ENDED || launch_net(u->record.spec) != NET_PRIVATE ||
            runtime_inspect(r->runtime, u->id, &info, NULL) < 0)
            continue;
        int fd = runtime_open_netns(r->runtime, u->id, NULL);
        live[n].container_id = u->id;
        live[n].netns_fd = fd < 0 ? -1 : fd; /* -1: as if not known */
        n++;
    }
    r->n_working++;
    network_reconcile(r->network, live, n, on_reconciled, r);
    for (size_t i = 0; i < n; i++)
        if (live[i].netns_fd >= 0)
            close(live[i].netns_fd);
    free(live);
}

/* Their volumes are in use again, and what was cut off is cleaned up; in a worker, before anything
 * else may happen. */
static void on_open_work(uv_work_t *w)
{
    struct runner *r = CONTAINER_OF(w, struct runner, work);
    fill_sweep(r->data_root);
    host_dns_open(&r->dns);
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        unit_volumes_adopt(u);
    if (r->not_opened.code == 0)
        volumes_unmount_unused(r->volumes);
}

void runner_work_done(struct runner *r)
{
    r->n_working--;
    if (r->closing && r->n_working == 0)
        defer_call(&r->finish_close);
}

static void on_sweep_work(uv_work_t *w)
{
    volumes_sweep(CONTAINER_OF(w, struct runner, sweep)->volumes);
}

static void on_swept(uv_work_t *w, int status)
{
    (void)status;
    runner_work_done(CONTAINER_OF(w, struct runner, sweep));
}

static void on_open_worked(uv_work_t *w, int status)
{
    (void)status;
    struct runner *r = CONTAINER_OF(w, struct runner, work);
    runner_work_done(r);
    if (r->closing)
        return;
    if (r->not_opened.code != 0) {
        r->opened(r->opened_arg, r->not_opened.code, &r->not_opened);
        return;
    }
    r->n_working++;
    int rv = uv_queue_work(loop_uv(r->loop), &r->sweep, on_sweep_work, on_swept);
    assert(rv == 0);
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        unit_volumes_adopt_end(u);
    reconnect_overlays(r);
    reconcile_network(r);
}

void runner_open(struct runner *r, void (*done)(void *arg, int rv, const struct err *e), void *arg)
{
    assert(list_empty(&r->units));
    r->opened = done;
    r->opened_arg = arg;
    struct err e;
    if (locals_load(r, &e) < 0 || standalone_load_all(r, &e) < 0)
        r->not_opened = e;
    runtime_list(r->runtime, take_in, r);
    unit_log_resume_all(r);
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (u->standalone != NULL)
            rewire_take_in(u->standalone);
    local_place_take_in(r);
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        unit_volumes_adopt_begin(u);
    r->n_working++;
    int rv = uv_queue_work(loop_uv(r->loop), &r->work, on_open_work, on_open_worked);
    assert(rv == 0);
}

void runner_sweep(struct runner *r)
{
    r->is_resumed = true;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        if (u->standalone != NULL)
            standalone_resume(u->standalone);
        else if (!has_run(u))
            remove_unclaimed(u);
    }
}

/* ---------------------------------------------------------------- the rest of the front door */

static void on_finish_close(struct defer *d)
{
    struct runner *r = CONTAINER_OF(d, struct runner, finish_close);
    void (*closed)(void *arg) = r->closed;
    void *arg = r->closed_arg;
    leader_calls_done(&r->leader_calls);
    unit_drop_all(r);
    locals_done(r);
    probes_done(&r->probes);
    runtime_on_exit(r->runtime, NULL, NULL);
    secrets_on_come(r->secrets, NULL, NULL);
    reach_free(r->reach);
    free(r->data_root);
    free(r->bridge);
    host_dns_done(&r->dns);
    free(r);
    closed(arg);
}

struct runner *runner_new(struct loop *loop, const struct runner_options *opt)
{
    struct runner *r = xcalloc(1, sizeof(*r));
    r->loop = loop;
    r->executor = (struct executor){.prepare = x_prepare,
                                    .start = x_start,
                                    .wait = x_wait,
                                    .renew = renew_begin,
                                    .on_renewal = x_on_renewal,
                                    .shutdown = x_shutdown,
                                    .remove = x_remove,
                                    .adopt = x_adopt,
                                    .sweep = x_sweep,
                                    .for_attachments = &attachment_executor};
    r->runtime = opt->runtime;
    r->network = opt->network;
    r->overlay = opt->overlay;
    r->resolver = opt->resolver;
    r->volumes = opt->volumes;
    r->secrets = opt->secrets;
    r->reach = reach_new();
    r->data_root = xstrdup(opt->data_root);
    r->docker_paths = (struct docker_paths){r->data_root, opt->api_hosts};
    int rv = uname(&r->uts);
    assert(rv == 0); /* it can only fail for a bad pointer */
    r->node.hostname = r->uts.nodename;
    r->node.architecture = r->uts.machine;
    r->node.defaults = opt->defaults;
    struct in_addr gateway = network_gateway(r->network);
    r->node.gateway = inet_ntop(AF_INET, &gateway, r->gateway, sizeof(r->gateway));
    if (opt->host_gateway != NULL && opt->host_gateway[0] != '\0')
        r->node.gateway = opt->host_gateway;
    host_dns_init(r, &opt->dns);
    r->bridge = xstrdup(opt->bridge != NULL ? opt->bridge : "swarm0");
    r->limits = opt->limits;
    r->make_room = opt->make_room;
    r->make_room_arg = opt->make_room_arg;
    leader_calls_init(&r->leader_calls, loop, opt->call_leader, opt->call_leader_arg);
    r->forwarders = log_forwarders_new(loop, opt->data_root, r->node.hostname);
    probes_init(&r->probes, loop, opt->swarm_probe_path);
    list_init(&r->units);
    list_init(&r->answers);
    list_init(&r->locals.waiters);
    defer_init(&r->finish_close, loop, on_finish_close);
    runtime_on_exit(r->runtime, on_exit_event, r);
    secrets_on_come(r->secrets, on_secrets_come, r);
    return r;
}

void runner_set_default_shm(struct runner *r, int64_t bytes)
{
    r->node.defaults.shm_bytes = bytes;
}

void runner_set_images(struct runner *r, struct image_store *images)
{
    r->images = images;
}

void runner_set_node(struct runner *r, struct id node_id)
{
    r->node.id = node_id;
}

struct executor *runner_executor(struct runner *r)
{
    return &r->executor;
}

enum image_use runner_image_in_use(void *arg, const char *image_id, char container_id[65])
{
    struct runner *r = arg;
    enum image_use use = IMAGE_UNUSED;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        if (u->record.image_id == NULL || strcmp(u->record.image_id, image_id) != 0)
            continue;
        enum image_use this =
            u->phase >= UNIT_ENDED ? IMAGE_USED_BY_STOPPED : IMAGE_USED_BY_RUNNING;
        if (this > use) {
            use = this;
            memcpy(container_id, u->id, sizeof(u->id));
        }
    }
    return use;
}

void runner_on_event(struct runner *r, runner_container_cb *cb, void *arg)
{
    r->on_event = cb;
    r->on_event_arg = arg;
}

void runner_on_other_event(struct runner *r,
                           void (*cb)(void *arg, const struct runner_event *event), void *arg)
{
    r->on_other_event = cb;
    r->on_other_event_arg = arg;
}

void runner_tell(struct runner *r, const struct runner_event *event)
{
    if (r->on_other_event != NULL && !r->closing)
        r->on_other_event(r->on_other_event_arg, event);
}

const char *runner_log_path(struct runner *r, struct id task_id, bool *ret_ended, struct err *e)
{
    const struct unit *u = unit_find(r, task_id);
    struct container_info info;
    if (u == NULL || runtime_inspect(r->runtime, u->id, &info, e) < 0) {
        err_set(e, ERR_NOT_FOUND, "task %s has no container on this node", id_text(task_id).s);
        return NULL;
    }
    if (info.log_path == NULL) {
        err_set(e, ERR_NOT_FOUND, "task %s keeps no log (log driver \"none\")", id_text(task_id).s);
        return NULL;
    }
    *ret_ended = info.state == CONTAINER_EXITED;
    return info.log_path;
}

static void on_forwarders_closed(void *r)
{
    runner_work_done(r);
}

void runner_close(struct runner *r, void (*closed)(void *arg), void *arg)
{
    assert(!r->closing);
    r->closing = true;
    r->cancel = true;
    r->closed = closed;
    r->closed_arg = arg;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        u->volumes.cancel = true;
        timer_stop(&u->grace);
        health_stop(&u->health);
        if (u->standalone != NULL)
            standalone_stop_timers(u->standalone);
    }
    probes_stop(&r->probes);
    host_dns_stop(&r->dns);
    r->n_working++;
    log_forwarders_close(STEAL(r->forwarders), on_forwarders_closed, r);
}
