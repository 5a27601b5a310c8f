/* unit_volumes.c - see unit_volumes.h. */
#include "agent/container/container_volumes.h"

#include <assert.h>

#include "agent/container/container.h"
#include "agent/container/fill.h"
#include "agent/container/visit.h"
#include "agent/volume/volume.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/thread_work.h"
#include "proto/message.h"
#include "proto/spec/mount.h"

static const ContainerSpec *spec_of(const struct unit *u)
{
    return u->record.spec->spec->container;
}

/* False, too, for an anonymous volume that was never made. */
static bool is_made_volume(const Mount *m)
{
    return m->type == MOUNT__TYPE__VOLUME && m->source[0] != '\0';
}

void unit_volumes_done(struct unit_volumes *v)
{
    for (size_t i = 0; i < v->n_paths; i++)
        free(v->paths[i]);
    free(v->paths);
    free(v->sources);
}

bool unit_has_volumes(const struct unit *u)
{
    for (size_t i = 0; i < spec_of(u)->n_mounts; i++)
        if (spec_of(u)->mounts[i]->type == MOUNT__TYPE__VOLUME)
            return true;
    return false;
}

/* ---- jobs ---- */

static void run_job(void *arg)
{
    struct unit *u = arg;
    u->volumes.job.run(u);
}

static void on_job_done(void *arg)
{
    struct unit *u = arg;
    struct runner *r = u->runner; /* it stays while it has work */
    const struct unit_volumes_job job = u->volumes.job, next = u->volumes.next;
    u->volumes.job = u->volumes.next = (struct unit_volumes_job){0};
    unit_event_volumes(u, u->torn_down != NULL ? "destroy" : "create");
    if (next.run != NULL && !unit_is_dead(u))
        unit_volumes_run(u, next);
    if (job.done != NULL && !unit_is_dead(u))
        job.done(u);
    runner_work_done(r);
    unit_unref(u);
}

static void run_in_pool(uv_work_t *w)
{
    run_job(CONTAINER_OF(w, struct unit, work));
}

static void on_pool_done(uv_work_t *w, int status)
{
    (void)status;
    on_job_done(CONTAINER_OF(w, struct unit, work));
}

void unit_volumes_run(struct unit *u, struct unit_volumes_job job)
{
    if (u->volumes.job.run != NULL) {
        assert(u->volumes.next.run == NULL);
        u->volumes.next = job;
        return;
    }
    u->volumes.job = job;
    u->runner->n_working++;
    unit_ref(u);
    if (spec_of(u)->n_mounts > 0) {
        thread_work_start(u->runner->loop, run_job, on_job_done, u);
        return;
    }
    int rv = uv_queue_work(loop_uv(u->runner->loop), &u->work, run_in_pool, on_pool_done);
    assert(rv == 0);
}

/* ---- mounting, in a job ---- */

static json_t *object_of(KeyValue *const *pairs, size_t n)
{
    json_t *o = json_object();
    for (size_t i = 0; i < n; i++)
        json_object_set_new(o, pairs[i]->key, json_string(pairs[i]->value));
    return o;
}

static struct volume_spec volume_spec_of(struct unit *u, const Mount *m)
{
    return (struct volume_spec){.name = m->source,
                                .driver = m->driver,
                                .options = object_of(m->driver_options, m->n_driver_options),
                                .labels = object_of(m->labels, m->n_labels),
                                .is_of_task =
                                    u->standalone == NULL && u->volumes_mode == VOLUMES_FILL,
                                .by_deploy_role = spec_of(u)->by_deploy_role,
                                .cancel = &u->volumes.cancel};
}

static void volume_spec_done(struct volume_spec *spec)
{
    json_decref((json_t *)spec->options);
    json_decref((json_t *)spec->labels);
}

static void note_change(struct unit *u, const char *name, const char *driver)
{
    buf_add(&u->changed_volumes, name, strlen(name) + 1);
    buf_add(&u->changed_volumes, driver, strlen(driver) + 1);
}

int unit_volumes_check(struct unit *u, struct err *e)
{
    const ContainerSpec *c = spec_of(u);
    for (size_t i = 0; i < c->n_mounts; i++) {
        if (!is_made_volume(c->mounts[i]))
            continue;
        CLEANUP(volume_spec_done) struct volume_spec spec = volume_spec_of(u, c->mounts[i]);
        if (volume_check(u->runner->volumes, &spec, e) < 0)
            return err_wrap(e, "mount %s", c->mounts[i]->target);
    }
    return 0;
}

/* Makes or finds the volume. While nobody can see the container yet, the mount gets the name of an
 * anonymous volume, and the driver of a plugin's. */
static int hold_volume(struct unit *u, Mount *m, struct err *e)
{
    struct volumes *vs = u->runner->volumes;
    CLEANUP(volume_spec_done) struct volume_spec spec = volume_spec_of(u, m);
    CLEANUP(buf_done) struct buf name = {0};
    bool is_new = !volume_exists(vs, m->source);
    int rv = volume_create(vs, &spec, loop_wall_ns(u->runner->loop), &name, e);
    if (rv < 0)
        return rv;
    if (m->source[0] == '\0')
        field_set(&m->source, buf_str(&name));
    CLEANUP(freep) char *driver = volume_driver(vs, m->source);
    if (is_new)
        note_change(u, m->source, driver);
    if (u->volumes_mode == VOLUMES_FILL && strcmp(driver, "local") != 0)
        field_set(&m->driver, driver);
    return volume_hold(vs, m->source, u->id, e);
}

static int attach_volume(struct unit *u, const Mount *m, char **path, struct err *e)
{
    CLEANUP(volume_spec_done) struct volume_spec spec = volume_spec_of(u, m);
    free(STEAL(*path));
    int rv = volume_attach(u->runner->volumes, &spec, u->id, path, e);
    if (rv < 0)
        return rv;
    u->volumes.is_attached |= rv > 0;
    const struct fill fill = {.data_root = u->runner->data_root,
                              .container_id = u->id,
                              .layers = (const char *const *)u->layers,
                              .volume = m->source,
                              .target = m->target,
                              .cancel = &u->volumes.cancel};
    if (m->no_copy || m->subpath[0] != '\0' || u->volumes_mode != VOLUMES_FILL)
        return 0;
    return fill_volume(u->runner->volumes, &fill, e);
}

int unit_volumes_mount(struct unit *u, struct err *e)
{
    const ContainerSpec *c = spec_of(u);
    struct unit_volumes *v = &u->volumes;
    for (size_t i = 0; i < c->n_mounts; i++)
        if (c->mounts[i]->type == MOUNT__TYPE__VOLUME && hold_volume(u, c->mounts[i], e) < 0)
            return err_wrap(e, "mount %s", c->mounts[i]->target);
    if (v->paths == NULL) {
        v->paths = xcalloc(c->n_mounts + 1, sizeof(*v->paths));
        v->n_paths = c->n_mounts;
    }
    assert(v->n_paths == c->n_mounts);
    for (size_t i = 0; i < c->n_mounts; i++)
        if (is_made_volume(c->mounts[i]) && attach_volume(u, c->mounts[i], &v->paths[i], e) < 0)
            return err_wrap(e, "mount %s", c->mounts[i]->target);
    return 0;
}

char *const *unit_volumes_sources(struct unit *u)
{
    const ContainerSpec *c = spec_of(u);
    struct unit_volumes *v = &u->volumes;
    char *const *shown = unit_mount_sources(u);
    v->sources = xreallocarray(v->sources, c->n_mounts + 1, sizeof(*v->sources));
    for (size_t i = 0; i < c->n_mounts; i++) {
        char *path = i < v->n_paths ? v->paths[i] : NULL;
        CLEANUP(freep) char *plugin = mount_plugin_name(c->mounts[i]->driver);
        if (path != NULL && plugin != NULL) { /* inspect shows a plugin's path as the Source */
            free(u->mount_sources[i]);
            u->mount_sources[i] = xstrdup(path);
        }
        v->sources[i] = path != NULL ? path : shown[i];
    }
    v->sources[c->n_mounts] = NULL;
    return v->sources;
}

/* ---- unmounting ---- */

void unit_volumes_release(struct unit *u)
{
    struct volumes *vs = u->runner->volumes;
    const atomic_bool *cancel = &u->runner->cancel;
    const ContainerSpec *c = spec_of(u);
    u->volumes.is_attached = false;
    for (size_t i = 0; i < c->n_mounts; i++) {
        struct err e = {0};
        const char *name = c->mounts[i]->source;
        if (!is_made_volume(c->mounts[i]))
            continue;
        int rv = volume_release(vs, name, u->id, cancel, &e);
        if (rv == 0 && !u->keeps_volumes && volume_is_anonymous(vs, name)) {
            CLEANUP(freep) char *driver = volume_driver(vs, name);
            rv = volume_remove(vs, name, VOLUME_REMOVE, cancel, &e);
            if (rv == 0)
                note_change(u, name, driver);
        }
        if (rv < 0 && rv != ERR_EXISTS) /* in use: another has it by --volumes-from */
            log_warn("container %.12s: %s", u->id, e.msg);
    }
}

static void detach_all(struct unit *u)
{
    const ContainerSpec *c = spec_of(u);
    for (size_t i = 0; i < c->n_mounts; i++) {
        struct err e = {0};
        if (is_made_volume(c->mounts[i]) && volume_detach(u->runner->volumes, c->mounts[i]->source,
                                                          u->id, &u->runner->cancel, &e) < 0)
            log_warn("container %.12s: %s", u->id, e.msg);
    }
}

bool unit_volumes_detach(struct unit *u, unit_volumes_fn *done)
{
    if (u->volumes.job.run != NULL || !u->volumes.is_attached || unit_is_dead(u) ||
        visits_use_volumes(u))
        return false;
    u->volumes.is_attached = false;
    unit_volumes_run(u, (struct unit_volumes_job){.run = detach_all, .done = done});
    return true;
}

bool unit_volumes_are_detaching(const struct unit *u)
{
    return u->volumes.job.run == detach_all && u->volumes.job.done != NULL;
}

/* ---- after a restart of swarmd ---- */

void unit_volumes_adopt_begin(struct unit *u)
{
    u->volumes.is_kept_mounted = u->phase < UNIT_ENDED;
}

void unit_volumes_adopt(struct unit *u)
{
    const ContainerSpec *c = spec_of(u);
    bool is_alive = u->volumes.is_kept_mounted;
    u->volumes.is_kept_mounted = false;
    for (size_t i = 0; i < c->n_mounts; i++) {
        struct err e = {0};
        if (c->mounts[i]->type != MOUNT__TYPE__VOLUME)
            continue;
        int rv = volume_adopt(u->runner->volumes, c->mounts[i]->source, u->id, is_alive, &e);
        if (rv < 0)
            log_warn("container %.12s: %s", u->id, e.msg);
        u->volumes.is_kept_mounted |= rv > 0;
    }
}

void unit_volumes_adopt_end(struct unit *u)
{
    u->volumes.is_attached = u->volumes.is_kept_mounted;
    if (u->phase == UNIT_ENDED) /* meanwhile */
        (void)unit_volumes_detach(u, NULL);
}
