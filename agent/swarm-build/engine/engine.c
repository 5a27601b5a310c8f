/* engine.c - the engine's loop, its channel to swarmd, and directories for the front ends. */
#include "agent/swarm-build/engine/engine.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarm-build/engine/service.h"
#include "agent/swarm-build/engine/state.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/net/rpc.h"
#include "common/net/stream.h"

#define BOOT_ID_BYTES_MAX 64
#define IDLE_MS           5000
#define EXECUTING_PER_CPU 4 /* many steps wait for the network */

const char *engine_host_gateway(const struct engine *en)
{
    return en->settings->host_gateway;
}

/* ---- the loop ---- */

void engine_wake(struct engine *en)
{
    defer_call(&en->wake);
}

static void wake(void *en)
{
    engine_wake(en);
}

static void on_wake(struct defer *d)
{
    struct engine *en = CONTAINER_OF(d, struct engine, wake);
    LIST_FOR_EACH(b, &en->builds, struct build, link)
        build_advance(b);
    maintenance_advance(en);
    if (en->n_connections + en->n_builds + en->n_dirs == 0 && list_empty(&en->maintenance) &&
        !cache_is_busy(en->cache))
        timer_start(&en->idle, IDLE_MS);
    else
        timer_stop(&en->idle);
}

/* Each piece of unfinished work brings it here again. */
static void on_idle(struct timer *t)
{
    struct engine *en = CONTAINER_OF(t, struct engine, idle);
    if (files_has_workspaces(en->files)) { /* a large one takes long to delete */
        timer_start(t, IDLE_MS);
    } else if (en->must_collect) {
        maintenance_collect(en);
    } else if (en->cache->is_touched || en->cache->saved_version != en->cache->version) {
        cache_save(en->cache);
    } else {
        (void)rmdir(en->cache->tmp_path); /* if it stays, the next start empties it */
        engine_note(en, BUILD_METHOD__IDLE, (BuildNote){.received = en->n_received});
    }
}

static void on_connection_closed(void *arg)
{
    struct engine *en = arg;
    en->n_connections--;
    engine_wake(en);
}

void engine_add_connection(struct engine *en, struct stream *s)
{
    en->n_received++;
    timer_stop(&en->idle);
    if (s == NULL) {
        engine_wake(en);
        return;
    }
    en->n_connections++;
    stream_set_tag(s, en, on_connection_closed);
}

/* ---- the channel ---- */

void engine_note(struct engine *en, BuildMethod method, BuildNote note)
{
    CLEANUP(buf_done) struct buf packed = {0};
    note.base.descriptor = &build_note__descriptor;
    message_pack(&note.base, &packed);
    if (rpc_note(en->channel, (uint16_t)method, packed.data, packed.len) < 0)
        rpc_close(en->channel, false); /* swarmd would keep a container for ever */
}

struct records_call {
    struct engine *engine;
    uint64_t id;
};

static void on_records(void *arg, const BuildRecords *records, const struct err *e)
{
    CLEANUP(freep) struct records_call *c = arg;
    if (records == NULL) {
        rpc_fail_err(c->engine->channel, c->id, e);
        return;
    }
    CLEANUP(buf_done) struct buf packed = {0};
    message_pack(&records->base, &packed);
    rpc_reply(c->engine->channel, c->id, packed.data, packed.len);
}

static void on_call(struct rpc *channel, void *arg, uint16_t method, uint64_t id, const uint8_t *p,
                    size_t n)
{
    struct engine *en = arg;
    struct err e;
    CLEANUP(message_freep)
    BuildCacheRule *rule = protocol_unpack(&build_cache_rule__descriptor, p, n, &e);
    en->n_received++;
    engine_wake(en);
    if (rule == NULL)
        rpc_fail_err(channel, id, &e);
    else
        engine_maintenance(en, method, rule, on_records,
                           xmemdup(&(struct records_call){en, id}, sizeof(struct records_call)));
}

static void on_note(struct rpc *channel, void *arg, uint16_t method, const uint8_t *p, size_t n)
{
    CLEANUP(message_freep) BuildNote *note = protocol_unpack(&build_note__descriptor, p, n, NULL);
    (void)channel;
    if (note != NULL)
        operation_on_note(arg, method, note);
}

static void on_channel_closed(struct rpc *channel, void *arg, int rv, const struct err *e)
{
    (void)channel, (void)rv, (void)e;
    ((struct engine *)arg)->disconnected();
}

struct engine *engine_new(struct loop *loop, const BuildSettings *settings, struct stream *channel,
                          void (*disconnected)(void), struct err *e)
{
    static const struct rpc_ops ops = {
        .on_call = on_call, .on_note = on_note, .on_closed = on_channel_closed};
    static const struct rpc_options limits = {.max_frame_bytes = BUILDER_FRAME_BYTES_MAX,
                                              .max_calls = BUILDER_CALLS_MAX};
    CLEANUP(freep) struct engine *en = xcalloc(1, sizeof(*en));
    *en = (struct engine){.loop = loop,
                          .settings = settings,
                          .disconnected = disconnected,
                          .executing_max = (size_t)uv_available_parallelism() * EXECUTING_PER_CPU};
    CLEANUP(freep) char *store = xasprintf("%s/image", en->settings->data_root);
    if (snapshots_open(&en->snapshots, store, wake, en, e) < 0)
        return NULL;
    en->store = STEAL(store);
    en->image_job = json_parse(settings->image_job, strlen(settings->image_job), NULL);
    list_init(&en->builds);
    list_init(&en->operations);
    list_init(&en->maintenance);
    map_init(&en->executing, 0);
    defer_init(&en->wake, loop, on_wake);
    timer_init(&en->idle, loop, on_idle);
    en->files = files_new(loop, en->settings->swarm_image);
    CLEANUP(buf_done) struct buf boot_id = {0};
    /* Without it no context is kept. */
    (void)fs_read_file(AT_FDCWD, "/proc/sys/kernel/random/boot_id", BOOT_ID_BYTES_MAX, &boot_id,
                       NULL);
    en->cache =
        cache_open(loop, en->settings->data_root, buf_str(&boot_id), en->snapshots, wake, en);
    en->channel = rpc_new(channel, &limits, &ops, en);
    engine_wake(en);
    return STEAL(en);
}

/* ---- directories ---- */

struct files_workspace *engine_workspace_at(struct engine *en, const char *dir, struct err *e)
{
    const struct files_workspace_options o = {.store = en->store,
                                              .dir = dir,
                                              .proxies = json_object_get(en->image_job, "proxies"),
                                              .limits = json_object_get(en->image_job, "limits")};
    struct files_workspace *w = NULL;
    return files_workspace_open(&w, en->files, &o, e) == 0 ? w : NULL;
}

struct files_workspace *engine_workspace(struct engine *en, struct err *e)
{
    CLEANUP(freep) char *dir = cache_make_tmp(en->cache, e);
    return dir != NULL ? engine_workspace_at(en, dir, e) : NULL;
}

struct engine_dir {
    struct engine *engine;
    struct cache_record *record; /* NULL: it is temporary */
    char *path;
};

static int acquire_kept(struct engine_dir *d, const struct digest *key, enum cache_sharing sharing,
                        struct err *e)
{
    struct cache *cache = d->engine->cache;
    const char *description = sharing == CACHE_SHARED ? "uploaded files" : "build context";
    d->record = cache_dir_acquire(cache, CACHE_CONTEXT, key, sharing, description, e);
    if (d->record == NULL)
        return e->code;
    d->path = cache_dir_path(cache, d->record);
    if (d->record->is_ready)
        return 0;
    if (mkdir(d->path, 0755) < 0)
        return err_errno(e, errno, "mkdir %s", d->path);
    cache_dir_set_ready(cache, d->record);
    return 0;
}

static int acquire_temporary(struct engine_dir *d, struct err *e)
{
    if ((d->path = cache_make_tmp(d->engine->cache, e)) == NULL)
        return e->code;
    return chmod(d->path, 0755) < 0 ? err_errno(e, errno, "chmod %s", d->path) : 0;
}

static struct engine_dir *acquire(struct engine *en, const char *key, enum cache_sharing sharing,
                                  struct err *e)
{
    CLEANUP(freep) char *text = xasprintf("context %s", key != NULL ? key : "");
    const struct digest digest = digest_of(text, strlen(text));
    bool is_kept = key != NULL && cache_dir_is_available(en->cache, &digest, sharing);
    struct engine_dir *d = xcalloc(1, sizeof(*d));
    d->engine = en;
    en->n_dirs++;
    if ((is_kept ? acquire_kept(d, &digest, sharing, e) : acquire_temporary(d, e)) == 0)
        return d;
    engine_dir_release(d);
    return NULL;
}

struct engine_dir *engine_dir_acquire(struct engine *en, const char *key, struct err *e)
{
    return acquire(en, key, CACHE_LOCKED, e);
}

struct engine_dir *engine_dir_share(struct engine *en, const char *key, struct err *e)
{
    return acquire(en, key, CACHE_SHARED, e);
}

const char *engine_dir_path(const struct engine_dir *d)
{
    return d->path;
}

void engine_dir_release(struct engine_dir *d)
{
    if (d == NULL)
        return;
    struct engine *en = d->engine;
    if (d->record != NULL)
        cache_dir_release(en->cache, d->record);
    else if (d->path != NULL)
        cache_delete(en->cache, STEAL(d->path));
    en->must_collect = true; /* an upload fills the cache also if no build follows */
    en->n_dirs--;
    engine_wake(en);
    free(d->path);
    free(d);
}
