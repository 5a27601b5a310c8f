/* holds.c - see holds.h. */
#include "agent/image/holds.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>

#include "agent/image/digest.h"
#include "common/fs.h"
#include "common/log.h"
#include "common/mem.h"

static bool read_digests(int dir, const char *name, void (*each)(void *arg, const char *digest),
                         void *arg)
{
    CLEANUP(buf_done) struct buf text = {0};
    struct err e;
    int rv = fs_read_file(dir, name, IMAGE_HOLDS_BYTES_MAX, &text, &e);
    if (rv == ERR_NOT_FOUND)
        return true;
    if (rv < 0) {
        log_warn("images: cannot read which layers builds need: %s -> none is deleted", e.msg);
        return false;
    }
    for (const char *at = buf_str(&text); (at = strstr(at, "sha256:")) != NULL; at++) {
        struct digest_text digest = {0};
        memcpy(digest.s, at, strnlen(at, sizeof(digest.s) - 1));
        each(arg, digest.s);
    }
    return true;
}

bool image_holds_read(const char *store, int *ret_lock, void (*each)(void *arg, const char *digest),
                      void *arg)
{
    CLEANUP(freep) char *path = xasprintf("%s/" IMAGE_HOLDS_DIR, store);
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return errno == ENOENT;
    *ret_lock = dir;
    if (flock(dir, LOCK_EX | LOCK_NB) < 0)
        return false; /* swarm-build asks for a collection when its build ends */
    CLEANUP(closep) int active = openat(dir, IMAGE_HOLDS_ACTIVE, O_RDONLY | O_CLOEXEC);
    bool is_stale = active >= 0 && flock(active, LOCK_SH | LOCK_NB) == 0;
    return read_digests(dir, IMAGE_HOLDS_CACHE, each, arg) &&
           (is_stale || read_digests(dir, IMAGE_HOLDS_ACTIVE, each, arg));
}
