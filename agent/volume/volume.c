/* volume.c - see volume.h. The copying is in populate.c. */
#include "agent/volume/volume.h"

#include <assert.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/volume/populate.h"
#include "agent/volume/volume_mount.h"
#include "agent/volume/volume_set.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/reach.h"
#include "proto/filters.h"

static void unlockp(pthread_mutex_t **m)
{
    pthread_mutex_unlock(*m);
}

/* Holds the lock until the end of the block. */
#define LOCKED(vs)                                                                                 \
    CLEANUP(unlockp) pthread_mutex_t *locked_ = &(vs)->lock;                                       \
    pthread_mutex_lock(locked_)

/* --- making ---------------------------------------------------------------------------------- */

static int check_name(const char *name, struct err *e)
{
    size_t n = strlen(name);
    bool ok = isalnum((unsigned char)name[0]);
    if (n < 2)
        return err_set(e, ERR_INVALID,
                       "volume name \"%s\" is too short, names should be at least two alphanumeric "
                       "characters",
                       name);
    for (size_t i = 1; ok && i < n; i++)
        ok = isalnum((unsigned char)name[i]) || strchr("_.-", name[i]) != NULL;
    if (!ok)
        return err_set(e, ERR_INVALID,
                       "create %s: \"%s\" includes invalid characters for a local volume name, "
                       "only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. If you intended to pass a "
                       "host directory, use absolute path",
                       name, name);
    if (n > VOLUME_NAME_MAX)
        return err_set(e, ERR_INVALID, "volume name is longer than %d characters", VOLUME_NAME_MAX);
    return 0;
}

static int check_strings(const json_t *o, const char *what, struct err *e)
{
    const char *key;
    json_t *value;
    if (o != NULL && !json_is_object(o))
        return err_set(e, ERR_INVALID, "%s are not an object", what);
    json_object_foreach((json_t *)o, key, value)
        if (!json_is_string(value))
            return err_set(e, ERR_INVALID, "%s: \"%s\" is not a string", what, key);
    return 0;
}

static void add_random_name(char ret[65])
{
    uint8_t bytes[32];
    if (getrandom(bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes))
        fail_stop("volume: no random numbers: errno %d", errno);
    for (size_t i = 0; i < sizeof(bytes); i++)
        snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
}

static int check_spec(const struct volume_spec *spec, struct err *e)
{
    struct volume_mount m = {0};
    if (spec->driver != NULL && spec->driver[0] != '\0' && strcmp(spec->driver, "local") != 0)
        return err_set(e, ERR_NOT_FOUND,
                       "volume driver \"%s\" not found: this node has only \"local\"",
                       spec->driver);
    int rv = check_strings(spec->labels, "labels", e);
    if (rv == 0)
        rv = check_strings(spec->options, "options", e);
    if (rv == 0)
        rv = volume_mount_parse(spec->options, &m, e);
    volume_mount_done(&m);
    return rv;
}

int volume_create(struct volumes *vs, const struct volume_spec *spec, int64_t now_ns,
                  struct buf *ret_name, struct err *e)
{
    char random[65];
    const char *name = spec->name;
    bool anonymous = name == NULL || name[0] == '\0';
    if (anonymous) {
        add_random_name(random);
        name = random;
    }
    int rv = check_name(name, e);
    if (rv == 0)
        rv = check_spec(spec, e);
    if (rv < 0)
        return rv;
    LOCKED(vs);
    if (volume_set_find(vs, name) == NULL) {
        struct volume *v = volume_new(name, now_ns, spec->labels, spec->options);
        if (anonymous)
            volume_mark_anonymous(v);
        rv = volume_set_make(vs, v, e);
        if (rv < 0) {
            volume_free(v);
            return err_wrap(e, "create %s", name);
        }
    }
    buf_adds(ret_name, name);
    return 0;
}

/* --- looking --------------------------------------------------------------------------------- */

bool volume_exists(struct volumes *vs, const char *name)
{
    LOCKED(vs);
    return name != NULL && volume_set_find(vs, name) != NULL;
}

static int find(struct volumes *vs, const char *name, struct volume **ret, struct err *e)
{
    *ret = volume_set_find(vs, name);
    return *ret != NULL ? 0 : err_set(e, ERR_NOT_FOUND, "get %s: no such volume", name);
}

static json_t *or_null(const json_t *o)
{
    return o != NULL && json_object_size(o) > 0 ? json_deep_copy(o) : json_null();
}

static json_t *describe(const struct volumes *vs, const struct volume *v)
{
    char created[32];
    time_t seconds = (time_t)(v->created_ns / 1000000000);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    strftime(created, sizeof(created), "%Y-%m-%dT%H:%M:%SZ", &tm);
    CLEANUP(freep) char *path = volumes_path(vs, v->name);
    json_t *o = json_object();
    json_object_set_new(o, "CreatedAt", json_string(created));
    json_object_set_new(o, "Driver", json_string("local"));
    json_object_set_new(o, "Labels", or_null(v->labels));
    json_object_set_new(o, "Mountpoint", json_string(path));
    json_object_set_new(o, "Name", json_string(v->name));
    json_object_set_new(o, "Options", or_null(v->options));
    json_object_set_new(o, "Scope", json_string("local"));
    return o;
}

int volume_inspect(struct volumes *vs, const char *name, json_t **ret, struct err *e)
{
    struct volume *v;
    LOCKED(vs);
    int rv = find(vs, name, &v, e);
    if (rv == 0)
        *ret = describe(vs, v);
    return rv;
}

static bool has_label(const struct volume *v, const char *want)
{
    const char *equals = strchr(want, '=');
    CLEANUP(freep)
    char *key = equals != NULL ? xstrndup(want, (size_t)(equals - want)) : xstrdup(want);
    const char *value = json_string_value(json_object_get(v->labels, key));
    return value != NULL && (equals == NULL || strcmp(value, equals + 1) == 0);
}

static bool fits(const void *volume, const char *key, const char *wanted)
{
    const struct volume *v = volume;
    if (strcmp(key, "name") == 0)
        return strstr(v->name, wanted) != NULL;
    if (strcmp(key, "driver") == 0)
        return strcmp(wanted, "local") == 0;
    if (strcmp(key, "label") == 0)
        return has_label(v, wanted);
    if (strcmp(key, "label!") == 0)
        return !has_label(v, wanted);
    if (strcmp(key, "dangling") == 0)
        return (v->users.len == 0) == (strcmp(wanted, "true") == 0);
    return true; /* all: the caller's */
}

json_t *volume_list(struct volumes *vs, const struct filters *f)
{
    json_t *list = json_array();
    LOCKED(vs);
    size_t n = 0;
    CLEANUP(freep) struct volume **all = volume_set_sorted(vs, &n);
    for (size_t i = 0; i < n; i++)
        if (filters_match_all(f, fits, all[i]))
            json_array_append_new(list, describe(vs, all[i]));
    return list;
}

/* --- removing -------------------------------------------------------------------------------- */

static void add_users(const struct volume *v, struct buf *out)
{
    size_t it = 0;
    const void *id;
    size_t len;
    while (map_next(&v->users, &it, &id, &len) != NULL) {
        if (out->len > 0)
            buf_adds(out, ", ");
        buf_add(out, id, len);
    }
}

static int take_out(struct volumes *vs, const char *name, char **ret_aside, struct err *e)
{
    struct volume *v;
    LOCKED(vs);
    int rv = find(vs, name, &v, e);
    if (rv < 0)
        return rv;
    if (v->users.len > 0) {
        CLEANUP(buf_done) struct buf ids = {0};
        add_users(v, &ids);
        return err_set(e, ERR_EXISTS, "remove %s: volume is in use - [%s]", name, buf_str(&ids));
    }
    rv = volume_set_take_out(vs, v, ret_aside, e);
    return rv < 0 ? err_wrap(e, "remove %s", name) : 0;
}

int volume_remove(struct volumes *vs, const char *name, struct err *e)
{
    CLEANUP(freep) char *aside = NULL;
    int rv = take_out(vs, name, &aside, e);
    if (rv == 0)
        volume_set_delete(vs, aside);
    return rv;
}

/* Takes out all that prune may, and adds their names; returns where they are now, NULL-terminated.
 */
static char **take_out_unused(struct volumes *vs, enum volume_prune_scope scope,
                              const struct filters *f, json_t *names)
{
    LOCKED(vs);
    size_t n = 0, taken = 0;
    CLEANUP(freep) struct volume **all = volume_set_sorted(vs, &n);
    char **asides = xcalloc(n + 1, sizeof(*asides));
    for (size_t i = 0; i < n; i++) {
        struct volume *v = all[i];
        if (v->users.len > 0 || !filters_match_all(f, fits, v) ||
            (scope == VOLUME_PRUNE_ANONYMOUS && !has_label(v, VOLUME_ANONYMOUS_LABEL)))
            continue;
        CLEANUP(freep) char *name = xstrdup(v->name);
        struct err e = {0};
        if (volume_set_take_out(vs, v, &asides[taken], &e) < 0) {
            log_warn("volume %s: not pruned: %s", name, e.msg);
            continue;
        }
        json_array_append_new(names, json_string(name));
        taken++;
    }
    return asides;
}

void volume_prune(struct volumes *vs, enum volume_prune_scope scope, const struct filters *f,
                  json_t **ret_names, uint64_t *ret_bytes)
{
    *ret_names = json_array();
    *ret_bytes = 0;
    char **asides = take_out_unused(vs, scope, f, *ret_names);
    for (char **at = asides; *at != NULL; at++) {
        *ret_bytes += volume_set_bytes(vs, *at);
        volume_set_delete(vs, *at);
    }
    strv_free(asides);
}

/* --- using ----------------------------------------------------------------------------------- */

/* Adds a user; the volume cannot go while it has one. 1: it had him already. `ret` may be NULL. */
static int add_user(struct volumes *vs, const char *name, const char *container_id,
                    struct volume_mount *ret, struct err *e)
{
    struct volume *v;
    LOCKED(vs);
    int rv = find(vs, name, &v, e);
    if (rv == 0 && ret != NULL)
        rv = volume_mount_parse(v->options, ret, e);
    if (rv < 0)
        return rv;
    /* a set: the value only has to be there */
    return map_sets(&v->users, container_id, v) != NULL;
}

/* Its device may take for ever: nobody waits for it with the lock. */
static int ensure_mounted(struct volumes *vs, const char *name, const struct volume_mount *m,
                          struct err *e)
{
    CLEANUP(freep) char *path = volumes_path(vs, name);
    CLEANUP(closep) int device = -1;
    int rv = 0;
    if (m->kind == VOLUME_BIND)
        rv = reach_open(vs->reach, m->device, vs->patience_ms, &device, e);
    if (m->kind == VOLUME_PLAIN || rv < 0)
        return rv;
    LOCKED(vs);
    return volume_mount_is_there(path) ? 0 : volume_mount_do(m, device, path, e);
}

int volume_acquire(struct volumes *vs, const char *name, const char *container_id, struct err *e)
{
    struct volume_mount m = {0};
    int added = add_user(vs, name, container_id, &m, e);
    int rv = added < 0 ? added : ensure_mounted(vs, name, &m, e);
    if (rv < 0 && added == 0)
        (void)volume_release(vs, name, container_id, NULL); /* the first error is the one to tell */
    volume_mount_done(&m);
    return rv < 0 ? err_wrap(e, "volume %s", name) : 0;
}

int volume_hold(struct volumes *vs, const char *name, const char *container_id, struct err *e)
{
    int rv = add_user(vs, name, container_id, NULL, e);
    return rv < 0 ? err_wrap(e, "volume %s", name) : 0;
}

int volume_release(struct volumes *vs, const char *name, const char *container_id, struct err *e)
{
    LOCKED(vs);
    struct volume *v = volume_set_find(vs, name);
    if (v == NULL || map_dels(&v->users, container_id) == NULL || v->users.len > 0 ||
        v->options == NULL)
        return 0;
    CLEANUP(freep) char *path = volumes_path(vs, v->name);
    int rv = volume_mount_undo(path, e);
    return rv < 0 ? err_wrap(e, "volume %s", name) : 0;
}

int volume_populate(struct volumes *vs, const char *name, int rootfd, const char *path,
                    struct volume_idmap ids, struct err *e)
{
    struct volume *v;
    CLEANUP(freep) char *dir = NULL;
    int rv;
    {
        LOCKED(vs);
        rv = find(vs, name, &v, e);
        if (rv < 0)
            return rv;
        assert(v->users.len > 0); /* so that it cannot be removed while we copy */
        dir = volume_set_dir(vs, v);
    }
    pthread_mutex_lock(&vs->copying);
    rv = populate(dir, rootfd, path, ids, e);
    pthread_mutex_unlock(&vs->copying);
    return rv < 0 ? err_wrap(e, "copy %s of the image into volume %s", path, name) : 0;
}
