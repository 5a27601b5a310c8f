/* prepare.c - from a task to a container that waits to be let go: image, secrets and configs,
 * volumes, runtime, network.
 *
 * One advance; whatever fails or is cancelled is undone in the opposite order before the task
 * hears of it. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/container/connect.h"
#include "agent/container/container.h"
#include "agent/container/container_log.h"
#include "agent/container/spec/launch_log.h"
#include "agent/container/spec/resolve.h"
#include "agent/image/reclaim.h"
#include "common/disk/reach.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

static void advance(struct unit *u);
static void undo(struct unit *u, int rv, const struct err *e);

/* ---------------------------------------------------------------- image */

/* The image, if it is here and has what it needs; fills the record. */
static int take_image(struct unit *u, struct err *e)
{
    struct runner *r = u->runner;
    const char *reference = u->task->spec->spec->container->image;
    const struct image *image = image_resolve(r->images, reference, e);
    if (image == NULL)
        return e->code == ERR_NOT_FOUND ? ERR_NOT_FOUND : err_wrap(e, "image %s", reference);
    if (resolve_spec(u->task, &r->node, image->config, &u->record.spec, e) < 0)
        return e->code;
    launch_log_defaults(u->record.spec->spec, r->limits.log_driver);
    u->record.image_id = xstrdup(image->id);
    u->layers = image_layer_dirs(r->images, image);
    image_mark_used(r->images, image->id);
    return 0;
}

/* False if that failed: it is being undone. */
static bool get_image(struct unit *u)
{
    struct err e = {0};
    int rv = take_image(u, &e);
    if (rv < 0)
        undo(u, rv, &e);
    return rv == 0;
}

/* Host ports and named volumes may be its predecessor's until the task is released. */
static bool waits_for_release(const struct unit *u)
{
    const TaskSpec *t = u->record.spec->spec;
    bool is_exclusive = t->n_host_ports > 0;
    for (size_t i = 0; i < t->container->n_mounts; i++) {
        const Mount *m = t->container->mounts[i];
        is_exclusive = is_exclusive || (m->type == MOUNT__TYPE__VOLUME && m->source[0] != '\0');
    }
    return is_exclusive && u->task->is_held;
}

/* ---------------------------------------------------------------- secrets and configs */

/* True if they are all here; otherwise somebody comes back. */
static bool get_files(struct unit *u)
{
    struct err e = {0};
    const ContainerSpec *c =
        u->task->renewed_spec != NULL ? u->task->renewed_spec : u->record.spec->spec->container;
    int rv = files_collect(&u->files, u->runner->secrets, c, &e);
    u->renewals = u->task->renewals;
    if (rv < 0)
        undo(u, rv, &e);
    else if (rv > 0)
        log_warn("container %.12s: %s -> waiting for it", u->id, e.msg);
    return rv == 0;
}

void prepare_go_on(struct unit *u)
{
    advance(u);
}

/* ---------------------------------------------------------------- volumes, in a worker */

static int make_bind_source(struct unit *u, const Mount *m, struct err *e)
{
    struct runner *r = u->runner;
    CLEANUP(closep) int fd = -1;
    if (docker_paths_is_api_socket(&r->docker_paths, m->source))
        return 0; /* it is there before any container is created */
    CLEANUP(freep) char *source = docker_paths_resolve(&r->docker_paths, m->source);
    int rv = reach_open_cancelable(r->reach, source, REACH_PATIENCE_MS, &u->volumes.cancel, &fd, e);
    if (rv == 0)
        return 0;
    if (rv == ERR_TIMEOUT || rv == ERR_CANCELED || rv == ERR_LIMIT)
        return err_wrap(e, "mount %s", m->target);
    if (m->create_source)
        return fs_mkdirs(source, 0755, e);
    return err_set(e, ERR_INVALID,
                   "invalid mount config for type \"bind\": bind source path does not exist: %s",
                   m->source);
}

static void check_volumes(struct unit *u)
{
    (void)unit_volumes_check(u, &u->error); /* `error` tells */
}

static void mount_all(struct unit *u)
{
    const ContainerSpec *c = u->record.spec->spec->container;
    int rv = 0;
    for (size_t i = 0; i < c->n_mounts && rv == 0; i++)
        if (c->mounts[i]->type == MOUNT__TYPE__BIND)
            rv = make_bind_source(u, c->mounts[i], &u->error);
    if (rv == 0)
        rv = unit_volumes_mount(u, &u->error);
    if (rv == 0 && u->standalone == NULL && u->volumes_mode == VOLUMES_FILL)
        rv = files_fill(&u->files, u->task, &u->node, c, &u->error);
    if (rv == 0)
        u->error = (struct err){0}; /* a failure that somebody below could live with */
    u->host_resolv = host_dns_read(&u->runner->dns, u->net_mode);
}

static void on_worked(struct unit *u)
{
    struct err e = u->error;
    u->step_done(u, e.code, &e);
}

static void begin_work(struct unit *u, unit_volumes_fn *run, enum volumes_mode mode, unit_cb *done)
{
    u->volumes_mode = mode;
    u->step_done = done;
    u->error = (struct err){0};
    u->node = u->runner->node;
    u->net_mode = launch_net(u->record.spec);
    u->volumes.cancel = false;
    unit_volumes_run(u, (struct unit_volumes_job){.run = run, .done = on_worked});
}

void prepare_volumes(struct unit *u, enum volumes_mode mode, unit_cb *done)
{
    begin_work(u, mount_all, mode, done);
}

/* ---------------------------------------------------------------- container */

/* What the runtime was asked for is done. */
static void on_runtime(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (!unit_is_dead(u)) {
        if (rv < 0)
            undo(u, rv, e);
        else
            advance(u);
    }
    unit_unref(u);
}

static void create(struct unit *u)
{
    struct err e = {0};
    u->record.has_resolver = resolv_conf_needs_resolver(u->record.spec, u->host_resolv);
    u->note = record_text(&u->record);
    if (launch_make(&u->launch, u->id, u->note, &u->record, &u->runner->limits, u->layers,
                    unit_volumes_sources(u), &u->files, u->host_resolv, &e) < 0 ||
        unit_log_launch(u, &e) < 0) {
        undo(u, e.code, &e);
        return;
    }
    unit_ref(u);
    runtime_create(u->runner->runtime, &u->launch.spec, on_runtime, u);
}

/* ---------------------------------------------------------------- the story */

void prepare_free_scratch(struct unit *u)
{
    launch_done(&u->launch);
    files_done(&u->files);
    strv_free(u->layers);
    u->layers = NULL;
    free(u->note);
    u->note = NULL;
    free(u->host_resolv);
    u->host_resolv = NULL;
}

static void advance(struct unit *u)
{
    if (u->stopping) {
        struct err e = {0};
        undo(u, err_set(&e, ERR_CANCELED, "shut down"), &e);
        return;
    }
    switch (u->phase) {
    case UNIT_NEW:
        u->phase = UNIT_IMAGE;
        if (pull_begin(u))
            return;
        /* fall through */
    case UNIT_IMAGE:
        if (!u->volumes.is_checked && !get_image(u))
            return;
        if (!u->volumes.is_checked && waits_for_release(u) && unit_has_volumes(u)) {
            u->volumes.is_checked = true;
            begin_work(u, check_volumes, VOLUMES_FILL, prepare_on_step);
            return;
        }
        u->phase = UNIT_FILES;
        /* fall through */
    case UNIT_FILES:
        if (waits_for_release(u)) {
            u->step->on_paused(u->step);
            return;
        }
        if (!get_files(u))
            return;
        u->phase = UNIT_VOLUMES;
        prepare_volumes(u, VOLUMES_FILL, prepare_on_step);
        return;
    case UNIT_VOLUMES:
        u->phase = UNIT_CREATING;
        create(u);
        return;
    case UNIT_CREATING:
        u->phase = UNIT_NETWORK;
        unit_event(u, "create"); /* from here on it can be looked at: the event has its names */
        if (launch_net(u->record.spec) == NET_PRIVATE) {
            connect_begin(u, prepare_on_step);
            return;
        }
        /* fall through */
    case UNIT_NETWORK:
        u->phase = UNIT_CREATED;
        prepare_free_scratch(u);
        u->step->renewed = u->renewals;
        unit_answer(u, &u->step, 0, NULL);
        return;
    default:
        assert(!"prepare is over");
    }
}

void prepare_on_step(struct unit *u, int rv, const struct err *e)
{
    struct err ended;
    if (rv == 0 && u->phase == UNIT_ENDED) { /* killed while it waited to be let go */
        rv = err_set(&ended, ERR_UNAVAILABLE, "the container ended before it was started");
        e = &ended;
    }
    if (rv < 0)
        undo(u, rv, e);
    else
        advance(u);
}

/* ---------------------------------------------------------------- and back */

static void gone(struct unit *u)
{
    struct err e = u->error;
    u->phase = UNIT_GONE;
    prepare_free_scratch(u);
    unit_answer(u, &u->step, e.code, &e);
    unit_answer(u, &u->end, 0, NULL);
    unit_drop(u);
}

static void on_undone(struct unit *u, int rv, const struct err *e)
{
    (void)rv, (void)e; /* it has been told, and there is nobody else to tell */
    gone(u);
}

static void undo(struct unit *u, int rv, const struct err *e)
{
    assert(rv < 0);
    u->phase = UNIT_UNDOING;
    u->error = *e;
    u->error.code = rv;
    teardown_begin(u, TEARDOWN_GO_ON, on_undone);
}

void prepare_begin(struct unit *u)
{
    u->claimed = true;
    advance(u);
}

void prepare_cancel(struct unit *u)
{
    u->stopping = true; /* advance() sees it when the step on its way is over */
    if (u->pull != NULL)
        image_request_cancel(u->pull);
    u->volumes.cancel = true;
    connect_cancel(u);
    if (u->phase == UNIT_FILES)
        advance(u); /* nothing is on its way that would come back */
}
