/* export.c - a finished build as files for its client: a directory, a tar, or an image archive. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarm-build/engine/state.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define REPORT_BYTES_MAX (1u << 20)

/* `swarm-image save`, for an image that need not be recorded. */
struct image_export {
    uv_process_t process;
    struct build *build;
    int report; /* its stdout */
    struct err failure;
};

void build_export(struct build *b, enum build_export what, build_export_cb cb, void *arg)
{
    assert(b->phase == BUILD_ENDED);
    assert(!build_has_failed(b));
    assert(b->export_cb == NULL);
    b->export_kind = what;
    b->export_cb = cb;
    b->export_arg = arg;
    b->round = 0;
    engine_wake(b->engine);
}

static void on_process_closed(uv_handle_t *h)
{
    CLEANUP(freep) struct image_export *x = h->data;
    snapshots_unlock_store(x->build->engine->snapshots);
    closep(&x->report);
    operation_end(&x->build->op, &x->failure);
}

/* The error is its last line. */
static void read_failure(struct image_export *x)
{
    CLEANUP(buf_done) struct buf text = {0};
    if (lseek(x->report, 0, SEEK_SET) == 0)
        (void)fs_read_fd(x->report, REPORT_BYTES_MAX, &text, NULL); /* else there is no reason */
    const char *line = strstr(buf_str(&text), "{\"error\"");
    CLEANUP(json_decrefp) json_t *j = line != NULL ? json_parse(line, strlen(line), NULL) : NULL;
    const char *message = json_string_value(json_get(json_get(j, "error"), "message"));
    err_set(&x->failure, ERR_IO, "cannot write the image archive: %s",
            message != NULL ? message : "swarm-image has failed");
}

static void on_process_exit(uv_process_t *p, int64_t status, int signo)
{
    if (status != 0 || signo != 0)
        read_failure(p->data);
    uv_close((uv_handle_t *)p, on_process_closed);
}

static void cancel_save(struct operation *op)
{
    struct image_export *x = op->build->image_export;
    if (!uv_is_closing((uv_handle_t *)&x->process))
        (void)uv_process_kill(&x->process, SIGKILL); /* it may have ended */
}

static json_t *blob_of(const struct image_layer *l)
{
    return json_string(digest_text(&l->blob).s);
}

static int write_job(const struct build *b, int fd, struct err *e)
{
    json_t *tags = json_array();
    for (char *const *written = b->options.tags; *written != NULL; written++) {
        CLEANUP(freep) char *tag = result_tag(*written);
        json_array_append_new(tags, json_string(tag));
    }
    CLEANUP(json_decrefp)
    json_t *job = json_pack("{s:s s:s s:[{s:s s:s s:o s:o}]}", "store", b->engine->store, "tmp",
                            b->dir, "images", "id", b->id_text.s, "manifest", "", "layers",
                            result_layers(b, blob_of), "tags", tags);
    CLEANUP(freep) char *text = json_text(job);
    if (fs_write_all(fd, text, strlen(text), e) < 0)
        return e->code;
    return lseek(fd, 0, SEEK_SET) == 0 ? 0 : err_errno(e, errno, "seek");
}

static void spawn(struct image_export *x, int archive, int job)
{
    struct engine *en = x->build->engine;
    char *args[] = {(char *)engine_setting(en, "swarm_image"), "save", NULL};
    uv_stdio_container_t stdio[] = {{.flags = UV_INHERIT_FD, .data.fd = archive},
                                    {.flags = UV_INHERIT_FD, .data.fd = x->report},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO},
                                    {.flags = UV_INHERIT_FD, .data.fd = job}};
    const uv_process_options_t o = {.exit_cb = on_process_exit,
                                    .file = args[0],
                                    .args = args,
                                    .stdio = stdio,
                                    .stdio_count = ARRAY_SIZE(stdio)};
    x->process.data = x;
    snapshots_lock_store(en->snapshots); /* it puts a manifest there */
    int rv = uv_spawn(loop_uv(en->loop), &x->process, &o);
    if (rv < 0) {
        err_set(&x->failure, ERR_IO, "start %s: %s", args[0], uv_strerror(rv));
        uv_close((uv_handle_t *)&x->process, on_process_closed);
    }
}

static void save(struct build *b)
{
    struct err e = {0};
    operation_begin(&b->op, cancel_save);
    b->op.path = xasprintf("%s/image-%zu.tar", b->dir, b->n_exports);
    CLEANUP(closep) int archive = open(b->op.path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    CLEANUP(closep) int job = memfd_create("job", MFD_CLOEXEC);
    int report = memfd_create("report", MFD_CLOEXEC);
    if (archive < 0 || job < 0 || report < 0)
        err_errno(&e, errno, "create %s", b->op.path);
    if (e.code != 0 || write_job(b, job, &e) < 0) {
        closep(&report);
        operation_end(&b->op, &e);
        return;
    }
    struct image_export *x = b->image_export = xcalloc(1, sizeof(*x));
    x->build = b;
    x->report = report;
    spawn(x, archive, job);
}

static bool export_files(struct build *b)
{
    if (!operation_enter(&b->op))
        return false;
    CLEANUP(origin_tree_done) struct files_tree tree = {.layers = snapshot_dirs(b->top)};
    const struct files_export all = {
        .tree = tree,
        .path = "/",
        .format = b->export_kind == BUILD_EXPORT_TAR ? FILES_TAR : FILES_DIRECTORY};
    operation_files(&b->op, files_export_tree(b->workspace, &all, operation_on_files, &b->op));
    return true;
}

static void deliver(struct build *b)
{
    build_export_cb cb = STEAL(b->export_cb);
    char *path = b->op.error.code == 0 ? STEAL(b->op.path) : NULL;
    if (path != NULL) {
        b->exports = xreallocarray(b->exports, b->n_exports + 1, sizeof(*b->exports));
        b->exports[b->n_exports++] = path;
    }
    cb(b->export_arg, path, &b->op.error);
}

void export_advance(struct build *b)
{
    bool is_image = b->export_kind == BUILD_EXPORT_IMAGE;
    if (b->export_cb == NULL || b->op.is_busy)
        return;
    if (b->round == 0 && !is_image) {
        b->round += export_files(b);
    } else if (b->round == 0) {
        b->round++;
        result_write_config(b);
    } else if (b->round == 1 && is_image && b->op.error.code == 0) {
        b->round++;
        save(b);
    } else {
        deliver(b);
    }
}
