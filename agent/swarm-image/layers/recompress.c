/* recompress.c - see recompress.h. */
#include "agent/swarm-image/layers/recompress.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sandbox/sandbox.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/inflate.h"
#include "common/fs.h"
#include "common/linux/spawn.h"
#include "common/mem.h"

#define BLOCK_BYTES    (256 * 1024)
#define DEFLATE_IN_FD  3
#define DEFLATE_OUT_FD 4

/* ---- the child that compresses, in SANDBOX_INFLATE ---- */

static la_ssize_t on_write(struct archive *a, void *arg, const void *p, size_t n)
{
    struct err e;
    (void)arg;
    if (fs_write_all(DEFLATE_OUT_FD, p, n, &e) == 0)
        return (la_ssize_t)n;
    archive_set_error(a, EIO, "%s", e.msg);
    return -1;
}

static bool copy_in(struct archive *a)
{
    CLEANUP(freep) char *block = xmalloc(BLOCK_BYTES);
    ssize_t n;
    while ((n = read(DEFLATE_IN_FD, block, BLOCK_BYTES)) > 0)
        if (archive_write_data(a, block, (size_t)n) != n)
            return false;
    return n == 0;
}

static int deflate_run(void *unused)
{
    (void)unused;
    struct archive *a = archive_write_new();
    struct archive_entry *entry = archive_entry_new();
    archive_entry_set_filetype(entry, AE_IFREG);
    bool done = archive_write_set_format_raw(a) == ARCHIVE_OK &&
                archive_write_add_filter_gzip(a) == ARCHIVE_OK &&
                archive_write_set_filter_option(a, "gzip", "timestamp", NULL) == ARCHIVE_OK &&
                archive_write_set_bytes_in_last_block(a, 1) == ARCHIVE_OK &&
                archive_write_open(a, NULL, NULL, on_write, NULL) == ARCHIVE_OK &&
                archive_write_header(a, entry) == ARCHIVE_OK && copy_in(a) &&
                archive_write_close(a) == ARCHIVE_OK;
    archive_entry_free(entry);
    archive_write_free(a);
    return done ? 0 : 1;
}

/* ---- the keeper's part ---- */

/* A child between two descriptors, which are closed here, and stderr. */
static pid_t start(const struct job *job, int (*run)(void *), int *in, int *out, struct err *e)
{
    CLEANUP(freep) char *empty = xasprintf("%s/empty", job->tmp);
    if (fs_mkdirs(empty, 0755, e) < 0)
        return e->code;
    int fds[] = {*in, *out, STDERR_FILENO};
    pid_t pid =
        sandbox_spawn(SANDBOX_INFLATE, empty, fds, ARRAY_SIZE(fds), LAYER_BYTES_MAX, run, NULL, e);
    closep(in);
    closep(out);
    return pid;
}

static bool ended_well(pid_t pid)
{
    return pid > 0 && spawn_wait(pid) == 0;
}

static int pump(int from, int to, struct hasher *h, struct err *e)
{
    CLEANUP(freep) char *block = xmalloc(BLOCK_BYTES);
    for (;;) {
        ssize_t n = read(from, block, BLOCK_BYTES);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n < 0 ? err_errno(e, errno, "read the decompressed data") : 0;
        hasher_update(h, block, (size_t)n);
        if (fs_write_all(to, block, (size_t)n, e) < 0)
            return e->code;
    }
}

static int run_children(const struct job *job, int blob, int to, struct digest *ret_diff_id,
                        struct err *e)
{
    int a[2], b[2];
    CLEANUP(hasher_freep) struct hasher *h = hasher_new();
    CLEANUP(closep) int in = fcntl(blob, F_DUPFD_CLOEXEC, 0), out = fcntl(to, F_DUPFD_CLOEXEC, 0);
    if (in < 0 || out < 0 || lseek(in, 0, SEEK_SET) < 0 || pipe2(a, O_CLOEXEC) < 0)
        return err_errno(e, errno, "compress a layer");
    CLEANUP(closep) int inflated = a[0];
    pid_t inflater = start(job, inflate_run, &in, &a[1], e);
    if (pipe2(b, O_CLOEXEC) < 0)
        return err_errno(e, errno, "compress a layer");
    CLEANUP(closep) int plain = b[1];
    pid_t deflater = inflater > 0 ? start(job, deflate_run, &b[0], &out, e) : inflater;
    int rv = deflater > 0 ? pump(inflated, plain, h, e) : deflater;
    closep(&plain); /* the end, for one; and for the other, if it still writes */
    closep(&inflated);
    bool well = ended_well(inflater);
    well = ended_well(deflater) && well;
    if (rv == 0 && !well)
        rv = err_set(e, ERR_CORRUPT,
                     "compress a layer: a child process failed; see its error above");
    *ret_diff_id = hasher_finish(h);
    return rv;
}

int recompress(const struct job *job, int blob, const struct digest *diff_id,
               struct descriptor *layer, struct err *e)
{
    struct digest got;
    struct stat st;
    CLEANUP(hasher_freep) struct hasher *h = hasher_new();
    CLEANUP(closep) int to = blob_tmp(job, "blob-gzip", e);
    if (to < 0 || run_children(job, blob, to, &got, e) < 0)
        return e->code;
    if (!digest_equal(&got, diff_id))
        return err_set(
            e, ERR_CORRUPT,
            "layer sha256:%.12s is damaged on disk; remove the image, and pull or load it again",
            diff_id->hex);
    if (fstat(to, &st) < 0)
        return err_errno(e, errno, "stat");
    if (hash_range(h, to, 0, st.st_size, e) < 0)
        return e->code;
    layer->size = st.st_size;
    layer->digest = hasher_finish(h);
    return blob_keep_synced(job, "blob-gzip", to, &layer->digest, e);
}
