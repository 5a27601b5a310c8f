/* layer_fuzz.c - an archive is unpacked within its directory and its limits, without the help of
 * the sandbox. The first byte has the flags below; the rest is a script (tar_script.h). */
#include <ftw.h>
#include <sys/xattr.h>

#include "agent/swarm-image/files/untar.h"
#include "agent/swarm-image/layers/inflate.h"
#include "tests/fuzz/jail.h"
#include "tests/fuzz/tar_script.h"

enum {
    IS_LAYER = 1, /* whiteouts count */
    IS_COPY = 2,  /* `docker cp` */
    IS_RAW = 4,   /* no script, but the archive itself, which may be compressed */
};

#define LAYER_BYTES    20000
#define ID_LIMIT       1000
#define INFLATED_BYTES (256 << 10)

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static struct {
    const struct untar_job *job;
    uint64_t bytes;
} walk;

static int check_file(const char *path, const struct stat *st, int kind, struct FTW *where)
{
    (void)kind, (void)where;
    char value[1];
    assert(!S_ISBLK(st->st_mode) && !S_ISSOCK(st->st_mode));
    assert(!S_ISCHR(st->st_mode) || (walk.job->whiteouts && st->st_rdev == 0));
    assert(walk.job->into == NULL || (st->st_uid < ID_LIMIT && st->st_gid < ID_LIMIT));
    assert(lgetxattr(path, "trusted.overlay.opaque", value, 0) < 0);
    assert(lgetxattr(path, "user.overlay.opaque", value, 0) < 0);
    if (S_ISREG(st->st_mode))
        walk.bytes += (uint64_t)st->st_size / st->st_nlink;
    return 0;
}

/* Returns a file with what came out. It cannot grow, which stops a compression bomb. */
static int inflated(const uint8_t *p, size_t n)
{
    CLEANUP(closep) int in = jail_memory_file(p, n);
    CLEANUP(closep) int message = jail_memory_file(NULL, 0);
    int out = jail_memory_file(NULL, 0);
    bool is_ready =
        ftruncate(out, INFLATED_BYTES) == 0 && fcntl(out, F_ADD_SEALS, F_SEAL_GROW) == 0;
    assert(is_ready);
    int saved_in = jail_replace_fd(INFLATE_IN_FD, in);
    int saved_out = jail_replace_fd(INFLATE_OUT_FD, out);
    int saved_error = jail_replace_fd(INFLATE_ERROR_FD, message);
    int status = inflate_run(NULL);
    jail_restore_fd(INFLATE_IN_FD, saved_in);
    jail_restore_fd(INFLATE_OUT_FD, saved_out);
    jail_restore_fd(INFLATE_ERROR_FD, saved_error);
    off_t len = lseek(out, 0, SEEK_CUR);
    assert((status != 0) == (lseek(message, 0, SEEK_CUR) > 0));
    assert(inflate_is_compressed((const char *)p, n) || n > INFLATED_BYTES || len == (off_t)n);
    is_ready = ftruncate(out, len) == 0 && lseek(out, 0, SEEK_SET) == 0;
    assert(is_ready);
    return out;
}

static int open_archive(uint8_t flags, const uint8_t *p, size_t n)
{
    if (flags & IS_RAW)
        return flags & IS_COPY ? jail_memory_file(p, n) : inflated(p, n);
    CLEANUP(freep) char *script = xstrndup((const char *)p, n);
    CLEANUP(buf_done) struct buf tar = {0};
    tar_add_script(&tar, script);
    return jail_memory_file(tar.data, tar.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n == 0)
        return 0;
    const struct untar_into into = {
        .dir = "/to", .keeps_kinds = p[0] & IS_LAYER, .id_limit = ID_LIMIT};
    const struct untar_job job = {.limits = {.layer_bytes = LAYER_BYTES, .layer_entries = 40},
                                  .whiteouts = (p[0] & (IS_LAYER | IS_COPY)) == IS_LAYER,
                                  .into = p[0] & IS_COPY ? &into : NULL};
    struct err e = {0};
    jail_enter();
    CLEANUP(closep) int archive = open_archive(p[0], p + 1, n - 1);
    int rv = untar_file(&job, JAIL_TREE, archive, &e);
    assert(rv == 0 || (rv < 0 && e.msg[0] != '\0'));
    walk.job = &job;
    walk.bytes = 0;
    (void)nftw(JAIL_TREE, check_file, 16, FTW_PHYS); /* it stops at a path that is too long */
    assert(rv < 0 || walk.bytes <= LAYER_BYTES);
    jail_leave();
    return 0;
}
