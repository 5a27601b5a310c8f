/* run.c - BUILDER_RUN: the container of one RUN step. */
#include <errno.h>
#include <fcntl.h>

#include "agent/builder/call.h"
#include "agent/standalone/transient.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"

struct run {
    struct transient container;
    struct builder_call *call;
    char **layers;
    struct buf files[CONTAINER_MOUNTS_MAX]; /* the secrets, by mount */
    bool is_removing;
    struct err failure;
};

static void run_end(struct run *r)
{
    for (size_t i = 0; i < r->container.n_mounts; i++)
        strv_free(r->container.mounts[i].layers);
    for (size_t i = 0; i < ARRAY_SIZE(r->files); i++)
        buf_wipe(&r->files[i]);
    free(r->container.mounts);
    strv_free(r->layers);
    builder_call_end(r->call, &r->failure);
    free(r);
}

static void remove_container(struct run *r)
{
    if (r->is_removing)
        return;
    r->is_removing = true;
    transient_remove(&r->container);
}

static void on_cancel(struct builder_call *c)
{
    remove_container(c->work);
}

static void on_started(struct transient *t)
{
    builder_call_note(CONTAINER_OF(t, struct run, container)->call, BUILDER_STARTED, json_object());
}

static void on_ended(struct transient *t, const struct container_info *info, const struct err *why)
{
    struct run *r = CONTAINER_OF(t, struct run, container);
    if (info == NULL) {
        r->failure = *why;
        remove_container(r);
        return;
    }
    builder_call_answer(r->call, json_pack("{s:i s:b s:s s:I}", "exit_code", info->exit_code,
                                           "oom_killed", info->oom_killed, "upper",
                                           info->upper_path, "id_base", (json_int_t)info->id_base));
}

static void on_removed(struct transient *t)
{
    run_end(CONTAINER_OF(t, struct run, container));
}

/* ---- the request ---- */

static uint32_t number_of(const json_t *j, const char *key)
{
    return (uint32_t)json_integer_value(json_object_get(j, key));
}

static int read_mount(const json_t *j, struct container_mount *m, struct buf *file, struct err *e)
{
    static const char *const types[] = {[MOUNT_BIND] = "socket",
                                        [MOUNT_VOLUME] = "directory",
                                        [MOUNT_TMPFS] = "tmpfs",
                                        [MOUNT_FILE] = "file",
                                        [MOUNT_IMAGE] = "layers"};
    const char *type = "", *data = "";
    if (json_get_string(j, "type", &type, e) < 0 || json_get_string(j, "data", &data, e) < 0 ||
        json_get_string(j, "target", &m->target, e) < 0 ||
        json_get_string(j, "source", &m->source, e) < 0 ||
        json_get_string(j, "subpath", &m->subpath, e) < 0 ||
        json_get_bool(j, "read_only", &m->read_only, e) < 0 ||
        json_get_bool(j, "no_suid", &m->no_suid, e) < 0 ||
        json_get_bool(j, "no_dev", &m->no_dev, e) < 0 ||
        json_get_bool(j, "no_exec", &m->no_exec, e) < 0 ||
        json_get_uint64(j, "size", &m->tmpfs_bytes, e) < 0 ||
        json_get_strings(j, "layers", &m->layers, e) < 0)
        return e->code;
    m->data = file->data = base64_decode(data, &file->len);
    m->data_len = file->cap = file->len;
    m->data_uid = number_of(j, "uid");
    m->data_gid = number_of(j, "gid");
    m->tmpfs_mode = m->data_mode = number_of(j, "mode");
    for (m->type = 0; m->type < ARRAY_SIZE(types); m->type++)
        if (strcmp(type, types[m->type]) == 0)
            return 0;
    return err_set(e, ERR_INVALID, "unknown type of mount: %.40s", type);
}

static int read_mounts(struct run *r, const json_t *mounts, struct err *e)
{
    struct transient *t = &r->container;
    if (json_array_size(mounts) > CONTAINER_MOUNTS_MAX)
        return err_set(e, ERR_LIMIT, "a RUN can have at most %d mounts", CONTAINER_MOUNTS_MAX);
    t->n_mounts = json_array_size(mounts);
    t->mounts = xcalloc(t->n_mounts + 1, sizeof(*t->mounts));
    for (size_t i = 0; i < t->n_mounts; i++)
        if (read_mount(json_array_get(mounts, i), &t->mounts[i], &r->files[i], e) < 0)
            return e->code;
    return 0;
}

/* swarm-build has it open for reading, so this does not wait. */
static int open_output(const json_t *request, const char *key, int *ret_fd, struct err *e)
{
    const char *path = "";
    if (json_get_string(request, key, &path, e) < 0)
        return e->code;
    *ret_fd = open(path, O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    return *ret_fd < 0 ? err_errno(e, errno, "open %s", path) : 0;
}

static int start(struct run *r, struct err *e)
{
    const struct builder_options *o = r->call->options;
    const json_t *request = r->call->request;
    CLEANUP(closep) int out = -1;
    CLEANUP(closep) int err = -1;
    Standalone *asked = NULL;
    if (open_output(request, "stdout", &out, e) < 0 ||
        open_output(request, "stderr", &err, e) < 0 ||
        json_get_strings(request, "layers", &r->layers, e) < 0 ||
        read_mounts(r, json_object_get(request, "mounts"), e) < 0 ||
        o->ops->read_container(o->arg, json_object_get(request, "container"), &asked, e) < 0)
        return e->code;
    r->container.layers = (const char *const *)r->layers;
    return transient_start(&r->container, o->standalones, asked,
                           &(struct runtime_stdio){.in = -1, .out = out, .err = err}, e);
}

void builder_run(struct builder_call *c)
{
    struct run *r = c->work = xcalloc(1, sizeof(*r));
    r->container =
        (struct transient){.started = on_started, .ended = on_ended, .removed = on_removed};
    r->call = c;
    if (start(r, &r->failure) < 0) {
        run_end(r);
        return;
    }
    err_set(&r->failure, ERR_CANCELED, "canceled");
    c->cancel = on_cancel;
}
