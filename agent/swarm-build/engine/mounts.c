/* mounts.c - see mounts.h. */
#include "agent/swarm-build/engine/mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"

/* ---- cache directories ---- */

/* "": the files keep their owners. */
static const char *owner_of(const struct step *s, const struct plan_mount *m)
{
    if (!m->is_owned_by_user)
        return "";
    return s->plan->user[0] != '\0' ? s->plan->user : "0";
}

static struct digest cache_key(const struct step *s, const struct plan_mount *m)
{
    CLEANUP(freep)
    char *text = xasprintf("mount %u:%u,%s %o %s %s %s", m->uid, m->gid, owner_of(s, m), m->mode,
                           snapshot_chain(origin_snapshot(s->build, &m->from)).hex,
                           m->from.kind != PLAN_SCRATCH ? m->source : "", m->id);
    return digest_of(text, strlen(text));
}

static enum cache_sharing sharing_of(const struct plan_mount *m)
{
    return m->sharing == PLAN_LOCKED    ? CACHE_LOCKED
           : m->sharing == PLAN_PRIVATE ? CACHE_PRIVATE
                                        : CACHE_SHARED;
}

bool mounts_are_available(const struct step *s)
{
    for (size_t i = 0; i < s->plan->run.mounts_len; i++) {
        const struct plan_mount *m = &s->plan->run.mounts[i];
        if (m->type != PLAN_MOUNT_CACHE)
            continue;
        const struct digest key = cache_key(s, m);
        if (!cache_dir_is_available(s->build->engine->cache, &key, sharing_of(m)))
            return false;
    }
    return true;
}

/* As with BuildKit, --no-cache also empties cache mounts. */
static int acquire(struct mounts *m, size_t index, struct err *e)
{
    const struct step *s = m->step;
    const struct plan_mount *plan = &s->plan->run.mounts[index];
    struct cache *cache = s->build->engine->cache;
    const struct digest key = cache_key(s, plan);
    for (size_t i = 0; i < index; i++) {
        if (m->v[i].record != NULL && digest_equal(&m->v[i].record->key, &key)) {
            m->v[index].record = m->v[i].record;
            return 0;
        }
    }
    if (step_ignores_cache(s))
        cache_dir_forget(cache, &key, s->build->began_ns);
    CLEANUP(freep)
    char *description = xasprintf("cached mount %s with id %s", plan->target, plan->id);
    m->v[index].record =
        cache_dir_acquire(cache, CACHE_MOUNT, &key, sharing_of(plan), description, e);
    m->v[index].owns_record = m->v[index].record != NULL;
    return m->v[index].owns_record ? 0 : e->code;
}

int mounts_open(struct mounts *m, struct step *s, struct err *e)
{
    const struct plan_run *run = &s->plan->run;
    *m = (struct mounts){
        .step = s, .v = xcalloc(run->mounts_len + 1, sizeof(*m->v)), .env = json_array()};
    operation_init(&m->op, s->build->engine, s->build);
    for (size_t i = 0; i < run->mounts_len; i++)
        if (run->mounts[i].type == PLAN_MOUNT_CACHE && acquire(m, i, e) < 0)
            return e->code;
    return 0;
}

void mounts_done(struct mounts *m)
{
    for (size_t i = 0; i < m->step->plan->run.mounts_len; i++) {
        if (m->v[i].owns_record)
            cache_dir_release(m->step->build->engine->cache, m->v[i].record);
        json_decref(m->v[i].request);
    }
    operation_done(&m->op);
    json_decref(m->env);
    free(m->v);
}

/* ---- preparing one mount: first `ask`, then, with its outcome, `take` ---- */

static bool needs_copy(const struct mounts *m, const struct plan_mount *plan)
{
    bool has_owner = owner_of(m->step, plan)[0] != '\0';
    if (plan->type == PLAN_MOUNT_CACHE)
        return !m->v[m->next].record->is_ready && (has_owner || plan->from.kind != PLAN_SCRATCH);
    return plan->type == PLAN_MOUNT_BIND ? has_owner || !plan->is_read_only : plan->copies_up;
}

static void start_copy(struct mounts *m, const struct plan_mount *plan)
{
    struct build *b = m->step->build;
    CLEANUP(origin_tree_done)
    struct files_tree root = {.layers = snapshot_dirs(m->step->stage->top)};
    CLEANUP(origin_tree_done) struct files_tree origin = origin_tree(b, &plan->from);
    const struct files_export copy = {.tree = plan->copies_up ? root : origin,
                                      .path = plan->copies_up                   ? plan->target
                                              : plan->from.kind == PLAN_SCRATCH ? "/"
                                                                                : plan->source,
                                      .chown = owner_of(m->step, plan),
                                      .user_layers = root.layers};
    operation_files(&m->op, files_export_tree(b->workspace, &copy, operation_on_files, &m->op));
}

/* False: not now. */
static bool ask(struct mounts *m, const struct plan_mount *plan)
{
    struct build *b = m->step->build;
    operation_done(&m->op);
    if (plan->type == PLAN_MOUNT_SECRET) {
        operation_ask(&m->op, b->ops->secret, plan->id);
    } else if (plan->type == PLAN_MOUNT_SSH) {
        operation_ask(&m->op, b->ops->ssh, plan->id);
    } else if (needs_copy(m, plan)) {
        if (!operation_enter(&m->op))
            return false;
        start_copy(m, plan);
    }
    return true;
}

static json_t *request_for(const struct plan_mount *plan, const char *type, const char *source)
{
    return json_pack("{s:s s:s s:s* s:b s:b s:b s:b}", "type", type, "target", plan->target,
                     "source", source, "read_only", plan->is_read_only, "no_suid", plan->no_suid,
                     "no_dev", plan->no_dev, "no_exec", plan->no_exec);
}

static int take_cache(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    struct cache *cache = m->step->build->engine->cache;
    struct mount *mount = &m->v[m->next];
    CLEANUP(freep) char *path = cache_dir_path(cache, mount->record);
    mount->request = request_for(plan, "directory", path);
    if (mount->record->is_ready)
        return 0;
    if ((m->op.path != NULL ? rename(m->op.path, path) < 0
                            : mkdir(path, 0700) < 0 || chown(path, plan->uid, plan->gid) < 0) ||
        (plan->from.kind == PLAN_SCRATCH && chmod(path, plan->mode) < 0))
        return err_errno(e, errno, "create the cache directory");
    cache_dir_set_ready(cache, mount->record);
    return 0;
}

static void take_tmpfs(struct mounts *m, const struct plan_mount *plan)
{
    json_t *request = m->v[m->next].request = request_for(plan, "tmpfs", NULL);
    json_object_set_new(request, "size", json_integer(plan->size_bytes));
    json_object_set_new(request, "mode", json_integer(plan->mode));
}

/* A tmpfs that starts with the files that it covers is a copy of them, on disk. */
static int take_copied_tmpfs(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    CLEANUP(closep) int dir = open(m->op.path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dir < 0 || fchmod(dir, plan->mode) < 0)
        return err_errno(e, errno, "mount %s", plan->target);
    struct plan_mount restricted = *plan;
    restricted.no_suid = restricted.no_dev = true;
    m->v[m->next].request = request_for(&restricted, "directory", m->op.path);
    return 0;
}

static int take_secret(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    struct buf *secret = &m->op.answer;
    if (plan->env != NULL &&
        (strlen(buf_str(secret)) != secret->len ||
         json_array_append_new(m->env, json_sprintf("%s=%s", plan->env, buf_str(secret))) < 0))
        return err_set(e, ERR_INVALID, "secret %s is not text: mount it as a file", plan->id);
    if (plan->target == NULL)
        return 0;
    CLEANUP(buf_wipe) struct buf encoded = {0};
    base64_format((char *)buf_reserve(&encoded, BASE64_SIZE(secret->len)), buf_str(secret),
                  secret->len);
    m->v[m->next].request =
        json_pack("{s:s s:s s:s s:I s:I s:I}", "type", "file", "target", plan->target, "data",
                  (char *)encoded.data, "uid", (json_int_t)plan->uid, "gid", (json_int_t)plan->gid,
                  "mode", (json_int_t)plan->mode);
    return 0;
}

static bool has_variable(char *const *env, const json_t *added, const char *prefix)
{
    for (; *env != NULL; env++)
        if (strncmp(*env, prefix, strlen(prefix)) == 0)
            return true;
    for (size_t i = 0; i < json_array_size(added); i++)
        if (strncmp(json_string_value(json_array_get(added, i)), prefix, strlen(prefix)) == 0)
            return true;
    return false;
}

/* Each mount has a socket of its own. */
static int take_agent(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    const char *path = buf_str(&m->op.answer);
    if (chown(path, plan->uid, plan->gid) < 0 || chmod(path, plan->mode) < 0)
        return err_errno(e, errno, "SSH agent %s: set the owner and mode of its socket", plan->id);
    m->v[m->next].request = request_for(plan, "socket", path);
    if (!has_variable(m->step->plan->run.env, m->env, "SSH_AUTH_SOCK="))
        json_array_append_new(m->env, json_sprintf("SSH_AUTH_SOCK=%s", plan->target));
    return 0;
}

/* On disk, for files in memory cannot be executed. */
static int take_script(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    const struct step *s = m->step;
    CLEANUP(freep)
    char *path = xasprintf("%s/script-%u-%zu", s->build->dir, s->progress.step.id, m->next);
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fchmod(fd, plan->mode) < 0)
        return err_errno(e, errno, "create %s", path);
    m->v[m->next].request = request_for(plan, "directory", path);
    return fs_write_all(fd, plan->text, strlen(plan->text), e);
}

static int explain_failure(const struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    bool is_secret = plan->type == PLAN_MOUNT_SECRET;
    *e = m->op.error;
    if (!is_secret && plan->type != PLAN_MOUNT_SSH)
        return err_wrap(e, "mount %s", plan->target);
    if (e->code != ERR_NOT_FOUND)
        return err_wrap(e, "%s %s", is_secret ? "secret" : "SSH agent", plan->id);
    if (!plan->is_required)
        return 0;
    return is_secret
               ? err_set(e, ERR_NOT_FOUND,
                         "secret %s: not found; pass it with --secret id=%s,src=FILE", plan->id,
                         plan->id)
               : err_set(e, ERR_NOT_FOUND,
                         "SSH agent %s: not found; pass it with `docker buildx build --ssh %s`",
                         plan->id, plan->id);
}

static int take(struct mounts *m, const struct plan_mount *plan, struct err *e)
{
    if (m->op.error.code != 0 && !(plan->copies_up && m->op.error.code == ERR_NOT_FOUND))
        return explain_failure(m, plan, e);
    switch (plan->type) {
    case PLAN_MOUNT_BIND:
        if (m->op.path != NULL)
            m->v[m->next].request = request_for(plan, "directory", m->op.path);
        return 0;
    case PLAN_MOUNT_CACHE:
        return take_cache(m, plan, e);
    case PLAN_MOUNT_TMPFS:
        if (m->op.path != NULL)
            return take_copied_tmpfs(m, plan, e);
        take_tmpfs(m, plan);
        return 0;
    case PLAN_MOUNT_SECRET:
        return take_secret(m, plan, e);
    case PLAN_MOUNT_SSH:
        return take_agent(m, plan, e);
    case PLAN_MOUNT_SCRIPT:
        return take_script(m, plan, e);
    }
    abort();
}

int mounts_advance(struct mounts *m, struct err *e)
{
    const struct plan_run *run = &m->step->plan->run;
    for (; m->next < run->mounts_len; m->next++) {
        m->has_asked = m->has_asked || ask(m, &run->mounts[m->next]);
        if (!m->has_asked || m->op.is_busy)
            return 0;
        m->has_asked = false;
        if (take(m, &run->mounts[m->next], e) < 0)
            return e->code;
    }
    return 1;
}

/* ---- the request ---- */

/* A context is mounted as an image of one layer, so that its links cannot lead out of it. */
static json_t *layers_of(const struct build *b, const struct files_tree *tree, struct err *e)
{
    if (tree->context != NULL)
        return json_pack("[s]", tree->context);
    if (tree->layers[0] != NULL)
        return json_strings(tree->layers);
    CLEANUP(freep) char *empty = xasprintf("%s/empty", b->dir);
    return fs_mkdirs(empty, 0755, e) == 0 ? json_pack("[s]", empty) : NULL;
}

json_t *mounts_root(const struct mounts *m, struct err *e)
{
    CLEANUP(origin_tree_done)
    struct files_tree tree = {.layers = snapshot_dirs(m->step->stage->top)};
    return layers_of(m->step->build, &tree, e);
}

json_t *mounts_request(const struct mounts *m, struct err *e)
{
    const struct plan_run *run = &m->step->plan->run;
    CLEANUP(json_decrefp) json_t *all = json_array();
    for (size_t i = 0; i < run->mounts_len; i++) {
        const struct plan_mount *plan = &run->mounts[i];
        if (m->v[i].request != NULL)
            json_array_append(all, m->v[i].request);
        if (m->v[i].request != NULL || plan->type != PLAN_MOUNT_BIND)
            continue;
        CLEANUP(origin_tree_done) struct files_tree tree = origin_tree(m->step->build, &plan->from);
        json_t *layers = layers_of(m->step->build, &tree, e);
        if (layers == NULL)
            return NULL;
        json_t *request = request_for(plan, "layers", NULL);
        json_object_set_new(request, "layers", layers);
        if (plan->source[1] != '\0')
            json_object_set_new(request, "subpath", json_string(plan->source + 1));
        json_array_append_new(all, request);
    }
    return STEAL(all);
}
