/* volume.h - the local volumes of this node.
 *
 *     <dir>/<name>/_data         what containers see
 *     <dir>/<name>/volume.json   labels, options, when it was made
 *     <dir>/.removed-<n>/        was a volume, and is being deleted
 *
 * The driver is "local" and no other. Options as Docker's local driver has them: type=tmpfs, or
 * o=bind with device=/a/path; such a volume is mounted on _data while containers use it.
 *
 * Who uses a volume is said by container id and kept in memory only: what is true about containers
 * stands in their own records, from which the agent says it anew when it starts, before it removes
 * anything.
 *
 * Nearly every call blocks (directories are made, mounts done, fsync): call from uv_queue_work().
 * Every call may come from any thread; one lock makes them one after the other, but for what may
 * take minutes: the copying of volume_populate(), the deleting of what was removed, and the answer
 * of a bind mount's device, which is not waited for that long. */
#ifndef AGENT_VOLUME_VOLUME_H
#define AGENT_VOLUME_VOLUME_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

struct filters;

#define VOLUME_NAME_MAX        255
#define VOLUME_ANONYMOUS_LABEL "com.docker.volume.anonymous"

struct volumes;

/* Reads what is there; makes `dir` if it is missing. A volume whose volume.json cannot be read is
 * told in the log and kept, under its name, without labels. */
int volumes_open(struct volumes **ret, const char *dir, struct err *e);
void volumes_free(struct volumes *vs); /* leaves mounts as they are: containers run on */

/* Deletes what an earlier swarmd had removed and not deleted yet. Once, after volumes_open(); takes
 * long, and others may call meanwhile. */
void volumes_sweep(struct volumes *vs);

/* Where the data of a volume of that name lies, be it there or not; the caller's to free. The one
 * call that waits for nobody. */
char *volumes_path(const struct volumes *vs, const char *name);

struct volume_spec {
    const char *name;      /* NULL or "": an anonymous one, 64 hex digits */
    const char *driver;    /* NULL, "" or "local" */
    const json_t *options; /* objects of strings, or NULL; borrowed */
    const json_t *labels;
};

/* Makes the volume, or finds it if the name is there already (then spec's other members do not
 * count, as with Docker). Adds its name to *ret_name. */
int volume_create(struct volumes *vs, const struct volume_spec *spec, int64_t now_ns,
                  struct buf *ret_name, struct err *e);

/* `name` may be NULL. */
bool volume_exists(struct volumes *vs, const char *name);

/* The volume as Docker's API has it: CreatedAt, Driver, Labels, Mountpoint, Name, Options, Scope.
 * ERR_NOT_FOUND: "get V: no such volume". The caller's to decref. */
int volume_inspect(struct volumes *vs, const char *name, json_t **ret, struct err *e);

/* An array of what volume_inspect() gives, sorted by name. Filters: name (a part of it), driver,
 * label, dangling; NULL: none. */
json_t *volume_list(struct volumes *vs, const struct filters *f);

/* Gone for everybody at once, its name free; then deletes its files. ERR_EXISTS: "remove V: volume
 * is in use - [ids]"; ERR_NOT_FOUND as above. */
int volume_remove(struct volumes *vs, const char *name, struct err *e);

/* Removes the unused ones that the filters match (label, label!): the anonymous, or all.
 * `ret_names` is an array of names that the caller owns. One that cannot be removed is told in the
 * log and left. */
enum volume_prune_scope { VOLUME_PRUNE_ANONYMOUS, VOLUME_PRUNE_ALL };
void volume_prune(struct volumes *vs, enum volume_prune_scope scope, const struct filters *f,
                  json_t **ret_names, uint64_t *ret_bytes);

/* Says that the container uses the volume, and mounts it if it has to be. Twice for the same
 * container counts once. ERR_TIMEOUT: the device of a bind mount does not answer. */
int volume_acquire(struct volumes *vs, const char *name, const char *container_id, struct err *e);

/* Says so of a container that is there already, and mounts nothing: it has its mounts. */
int volume_hold(struct volumes *vs, const char *name, const char *container_id, struct err *e);

/* The last user's release unmounts. What is not there is no error. */
int volume_release(struct volumes *vs, const char *name, const char *container_id, struct err *e);

/* How ids in the image's tree become ids in the volume: `from_base` + n becomes `to_base` + n for n
 * below `count`; others become `to_base` + 65534 (nobody). */
struct volume_idmap {
    uint32_t from_base, to_base, count;
};

/* Copies what the image has at `path` below `rootfd` into the volume, with its modes, owners,
 * times, links and extended attributes, if the volume is empty. Nothing outside of rootfd is ever
 * read (openat2 RESOLVE_IN_ROOT), devices are left out. A path that is no directory in the image
 * copies nothing. An interrupted copy leaves the volume empty. To be called by one who has acquired
 * it. */
int volume_populate(struct volumes *vs, const char *name, int rootfd, const char *path,
                    struct volume_idmap ids, struct err *e);

#endif
