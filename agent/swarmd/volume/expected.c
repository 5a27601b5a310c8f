/* expected.c - see expected.h. */
#include "agent/swarmd/volume/expected.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/swarmd/volume/volume_marks.h"
#include "common/disk/checksum.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/time_units.h"

#define NOTE_VERSION   1
#define NOTE_BYTES_MAX 4096
#define REPORTED_MAX   256u /* in one report; further ones are refused all the same */

/* A volume's _data. */
struct directory {
    int64_t identity; /* from its inode number and birth time; 0: it is missing or unreadable */
    bool is_apart;    /* on another file system than the notes */
};

struct note {
    struct directory data;
    int64_t created_ns;
    int64_t seen_identity;     /* at the last check */
    int64_t given_up_identity; /* of the directory that vanished before this one began */
    bool is_saved, has_vanished;
};

static char *note_path(const struct volumes *vs, const char *name)
{
    return xasprintf("%s/%s", vs->expected_dir, name);
}

static struct directory look_at(const struct volumes *vs, const char *name)
{
    CLEANUP(freep) char *path = volumes_path(vs, name);
    struct statx st = {0};
    /* An ext4 that has shut down still answers statx() from its cache, but not getxattr(). */
    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &st) < 0 ||
        (getxattr(path, "user.swarm", NULL, 0) < 0 && errno == EIO))
        return (struct directory){0};
    /* The roots of two ext4 file systems differ only in the seconds. */
    uint64_t born_ns = ((uint64_t)st.stx_btime.tv_sec * SECOND_NS) + st.stx_btime.tv_nsec;
    uint64_t identity = (st.stx_ino << 32) ^ born_ns;
    return (struct directory){.identity = (int64_t)(identity & INT64_MAX),
                              .is_apart = makedev(st.stx_dev_major, st.stx_dev_minor) !=
                                          vs->expected_device};
}

/* A damaged note still says that the volume must exist and have files. */
static struct note *read_note(const struct volumes *vs, const char *name)
{
    CLEANUP(freep) char *path = note_path(vs, name);
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(json_decrefp) json_t *o = NULL;
    struct err e = {0};
    if (checksum_read_file(AT_FDCWD, path, CHECKSUM_JSON, NOTE_BYTES_MAX, &text, &e) == 0)
        o = json_parse(buf_str(&text), text.len, &e);
    struct note *note = xcalloc(1, sizeof(*note));
    note->is_saved = true;
    if (json_integer_value(json_object_get(o, "version")) != NOTE_VERSION)
        return note;
    note->created_ns = json_integer_value(json_object_get(o, "created_ns"));
    note->data.identity = json_integer_value(json_object_get(o, "directory"));
    note->given_up_identity = json_integer_value(json_object_get(o, "given_up"));
    note->data.is_apart = json_is_true(json_object_get(o, "apart"));
    return note;
}

void volumes_read_expected(struct volumes *vs, const char *data_root)
{
    assert(vs->expected_dir == NULL);
    struct stat st = {0};
    (void)stat(data_root, &st); /* the caller has just opened the volumes below it */
    vs->expected_device = st.st_dev;
    vs->expected_dir = xasprintf("%s/expected-volumes", data_root);
    DIR *list = opendir(vs->expected_dir);
    if (list == NULL)
        return;
    fs_sweep_unfinished(vs->expected_dir);
    for (const struct dirent *d; (d = readdir(list)) != NULL;)
        if (volume_check_name(d->d_name, NULL) == 0)
            free(map_sets(&vs->expected, d->d_name, read_note(vs, d->d_name)));
    closedir(list);
}

void expected_note(struct volumes *vs, const struct volume *v)
{
    if (vs->expected_dir == NULL || v->driver != NULL || v->options != NULL ||
        v->mark.state == MARK_SUPERSEDED)
        return;
    struct directory data = look_at(vs, v->name);
    struct note *note = map_gets(&vs->expected, v->name);
    bool is_same = note != NULL && note->created_ns == v->created_ns &&
                   note->data.identity == data.identity && note->data.is_apart == data.is_apart;
    if (data.identity == 0 || (is_same && note->is_saved))
        return;
    CLEANUP(freep) char *record = xasprintf("%s/volume.json", v->name);
    if (faccessat(vs->dirfd, record, F_OK, 0) < 0 && errno == ENOENT)
        (void)volume_set_save(vs, v,
                              &(struct err){0}); /* or, if empty, it is swept as a leftover */
    if (note == NULL) {
        note = xcalloc(1, sizeof(*note));
        (void)map_sets(&vs->expected, v->name, note);
    }
    *note = (struct note){.data = data,
                          .created_ns = v->created_ns,
                          .seen_identity = data.identity,
                          .given_up_identity = note->given_up_identity};
    CLEANUP(json_decrefp)
    json_t *o =
        json_pack("{s:i s:I s:I s:b s:I}", "version", NOTE_VERSION, "created_ns",
                  (json_int_t)v->created_ns, "directory", (json_int_t)data.identity, "apart",
                  (int)data.is_apart, "given_up", (json_int_t)note->given_up_identity);
    CLEANUP(freep) char *text = json_text(o), *path = note_path(vs, v->name);
    struct err e = {0};
    note->is_saved =
        fs_mkdirs(vs->expected_dir, 0700, &e) == 0 &&
        checksum_write_file(AT_FDCWD, path, CHECKSUM_JSON, text, strlen(text), &e) == 0;
    if (!note->is_saved && !is_same)
        log_warn("volume %s: cannot note that tasks use it: %s -> trying again", v->name, e.msg);
}

void expected_forget(struct volumes *vs, const char *name)
{
    CLEANUP(freep) struct note *note = map_dels(&vs->expected, name);
    if (note == NULL)
        return;
    /* A note that stays on disk makes tasks wait after the next start, which loses nothing. */
    CLEANUP(closep) int fd = open(vs->expected_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && unlinkat(fd, name, 0) == 0)
        (void)fs_sync_dir(fd, NULL);
    volume_set_changed(vs, NULL);
}

static bool is_empty(const struct volumes *vs, const char *name)
{
    CLEANUP(freep) char *path = volumes_path(vs, name);
    return !volume_set_has_entries(path, "lost+found");
}

/* NULL: it has not. */
static const char *why_vanished(const struct volumes *vs, const char *name)
{
    const struct note *note = map_gets(&vs->expected, name);
    const struct volume *v = volume_set_find(vs, name);
    if (note == NULL || (v != NULL && (v->driver != NULL || v->options != NULL)))
        return NULL;
    struct directory data = look_at(vs, name);
    if (data.identity == 0)
        return "is missing or unreadable";
    if (note->data.is_apart && !data.is_apart)
        return "is no longer on its own disk";
    if (data.identity == note->data.identity)
        return NULL;
    if (data.identity == note->given_up_identity)
        return "holds the data that was given up";
    if (v != NULL && v->created_ns != 0 && v->created_ns < note->created_ns)
        return "belongs to an earlier volume of that name";
    return is_empty(vs, name) ? "has been replaced by an empty directory" : NULL;
}

bool expected_has_vanished(const struct volumes *vs, const char *name)
{
    return why_vanished(vs, name) != NULL;
}

int expected_check(struct volumes *vs, const char *name, struct err *e)
{
    volume_set_follow_mount(vs);
    struct note *note = map_gets(&vs->expected, name);
    if (note == NULL)
        return 0;
    int64_t identity = look_at(vs, name).identity;
    if (identity != 0 && identity != note->seen_identity)
        volume_set_read(vs, name);
    note->seen_identity = identity;
    const char *why = why_vanished(vs, name);
    CLEANUP(freep) char *path = note_path(vs, name), *data = volumes_path(vs, name);
    if (why != NULL && note->is_saved && access(path, F_OK) < 0 && errno == ENOENT) {
        expected_forget(vs, name); /* the operator accepts what is there */
        return 0;
    }
    if (note->has_vanished != (why != NULL)) {
        log_warn("volume %s: %s %s -> %s", name, data, why != NULL ? why : "is back",
                 why != NULL ? "no container gets it" : "containers may use it");
        volume_set_changed(vs, NULL);
    }
    note->has_vanished = why != NULL;
    if (why != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "volume %s has vanished: %s %s; mount its disk or restore it; to accept "
                       "what is there instead, delete %s",
                       name, data, why, path);
    if (volume_set_find(vs, name) != NULL)
        expected_note(vs, volume_set_find(vs, name));
    return 0;
}

void expected_report(struct volumes *vs, VolumeReport *report)
{
    const void *key;
    volume_set_follow_mount(vs);
    for (size_t it = 0, len; map_next(&vs->expected, &it, &key, &len) != NULL;) {
        CLEANUP(freep) char *name = xstrndup(key, len);
        if (expected_check(vs, name, NULL) == 0 || report->n_vanished == REPORTED_MAX)
            continue;
        report->vanished = (char **)xreallocarray((void *)report->vanished, report->n_vanished + 1,
                                                  sizeof(char *));
        report->vanished[report->n_vanished++] = STEAL(name);
    }
}

int expected_give_up(struct volumes *vs, const char *name, struct err *e)
{
    if (fs_mkdirs(vs->dir, 0700, e) < 0)
        return e->code;
    if (expected_check(vs, name, NULL) == 0)
        return 0;
    struct note *note = map_gets(&vs->expected, name);
    assert(note != NULL);
    struct volume *v = volume_set_find_on_disk(vs, name);
    if (v != NULL && (look_at(vs, name).identity == 0 || !is_empty(vs, name)))
        return volume_set_aside(vs, v, (struct move_mark){0}, e);
    log_info("volume %s: its data was given up -> it may begin again, empty", name);
    if (v == NULL) {
        expected_forget(vs, name);
        return 0;
    }
    /* The directory stays, as a new disk may be mounted on it. With another creation time the
     * volume does not overwrite the standby of the lost data. */
    v->created_ns = note->created_ns + 1;
    if (volume_set_save(vs, v, e) < 0)
        return e->code;
    note->given_up_identity = note->data.identity;
    expected_note(vs, v);
    volume_set_changed(vs, NULL);
    return 0;
}
