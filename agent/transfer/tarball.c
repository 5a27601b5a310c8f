/* tarball.c - see tarball.h. */
#include "agent/transfer/tarball.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "agent/transfer/omissions.h"
#include "agent/transfer/sandbox.h"
#include "agent/transfer/survey.h"
#include "common/fs.h"
#include "common/mem.h"

#define TAR_FILE_CHANGED  1 /* its exit code */
#define END_MARKER_BLOCKS 2
#define CHUNK_BYTES       ((size_t)128 * 1024) /* two of the records that `pack` writes */

#define TAR_ATTRIBUTES                                                                             \
    "--numeric-owner", "--acls", "--xattrs", "--xattrs-include=user.*",                            \
        "--xattrs-include=trusted.*", "--xattrs-include=security.capability"

struct tar_stdio {
    int in, out;
};

/* Fills `p` unless the input ends. */
static size_t read_chunk(int fd, uint8_t *p)
{
    size_t n = 0;
    while (n < CHUNK_BYTES) {
        ssize_t got = read(fd, p + n, CHUNK_BYTES - n);
        if (got == 0 || (got < 0 && errno != EINTR))
            break;
        n += got > 0 ? (size_t)got : 0;
    }
    return n;
}

static int redirect(void *arg)
{
    const struct tar_stdio *io = arg;
    return dup2(io->in, STDIN_FILENO) < 0 || dup2(io->out, STDOUT_FILENO) < 0 ? SANDBOX_FAILED : 0;
}

/* `*ret_out` is tar's standard output. */
static pid_t start_tar(struct sandbox tar, int in, int *ret_out, struct err *e)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "create a pipe");
    struct tar_stdio io = {.in = in, .out = ends[1]};
    tar.run = redirect;
    tar.arg = &io;
    pid_t pid = sandbox_start(&tar, e);
    close(ends[1]);
    *ret_out = ends[0];
    return pid;
}

/* ---- pack ---- */

struct backup_check {
    struct omissions omissions;
    bool has_tar_seen_change;
};

static int print_omissions(void *arg)
{
    struct backup_check *check = arg;
    struct omissions *o = &check->omissions;
    struct err e = {0};
    int rv = survey_find_omissions(o, &e);
    if (check->has_tar_seen_change && o->kinds[OMITTED_CHANGE].count == 0)
        dprintf(STDERR_FILENO, "files changed during the backup\n");
    omissions_print(o, STDERR_FILENO);
    if (rv < 0)
        dprintf(STDERR_FILENO, "not all files were checked for what was not copied: %s\n", e.msg);
    return 0;
}

/* Copies `from` to standard output, except for its last chunk, which is left in `last`. */
static int copy_all_but_last(int from, struct buf *last, struct err *e)
{
    CLEANUP(freep) uint8_t *chunk = xmalloc(CHUNK_BYTES);
    for (size_t n; (n = read_chunk(from, chunk)) > 0;) {
        if (fs_write_all(STDOUT_FILENO, last->data, last->len, e) < 0)
            return e->code;
        last->len = 0;
        buf_add(last, chunk, n);
    }
    return 0;
}

/* tar skips a file that it cannot read, ends the archive as usual, and only then fails. So its last
 * record, which completes the end-of-archive marker, is held back until it has succeeded. */
int tarball_pack(const char *dir, struct err *e)
{
    const char *const argv[] = {
        "tar",         "--create",          "--file=-",       "--format=posix", "--sparse",
        "--sort=name", "--record-size=64K", "--warning=none", TAR_ATTRIBUTES,   ".",
        NULL};
    struct backup_check check = {.omissions.is_backup = true};
    CLEANUP(buf_done) struct buf last = {0};
    CLEANUP(closep) int out = -1;
    omissions_add_mounts(&check.omissions, dir);
    clock_gettime(CLOCK_REALTIME, &check.omissions.began);
    pid_t tar = start_tar((struct sandbox){.dir = dir, .argv = argv}, STDIN_FILENO, &out, e);
    if (tar < 0 || copy_all_but_last(out, &last, e) < 0)
        return e->code;
    int code = sandbox_wait(tar);
    if (code != 0 && code != TAR_FILE_CHANGED)
        return err_set(e, ERR_IO, "tar exited with code %d", code);
    clock_gettime(CLOCK_REALTIME, &check.omissions.ended);
    check.has_tar_seen_change = code == TAR_FILE_CHANGED;
    pid_t checker =
        sandbox_start(&(struct sandbox){.dir = dir, .run = print_omissions, .arg = &check}, e);
    if (checker < 0)
        return checker;
    if (sandbox_wait(checker) != 0)
        return err_set(e, ERR_IO, "the check for what was not copied has failed");
    return fs_write_all(STDOUT_FILENO, last.data, last.len, e);
}

/* ---- unpack ---- */

/* tar does not detect the compression of a pipe. NULL: none. */
static const char *decompress_flag(const uint8_t *head, size_t n)
{
    static const struct {
        const char *magic, *flag;
    } formats[] = {{"\x1f\x8b\x08", "--gzip"},
                   {"\x28\xb5\x2f\xfd", "--zstd"},
                   {"\xfd\x37\x7a\x58\x5a", "--xz"},
                   {"BZh", "--bzip2"}};
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (n >= strlen(formats[i].magic) &&
            memcmp(head, formats[i].magic, strlen(formats[i].magic)) == 0)
            return formats[i].flag;
    return NULL;
}

/* Starts a process that writes the `n` bytes of `chunk`, and then the rest of standard input, into
 * a pipe. `*ret_pipe` is its other end. */
static pid_t start_feeder(uint8_t *chunk, size_t n, int *ret_pipe, struct err *e)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "create a pipe");
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        close(ends[0]);
        while (n > 0 && fs_write_all(ends[1], chunk, n, NULL) == 0)
            n = read_chunk(STDIN_FILENO, chunk);
        _exit(0);
    }
    int rv = pid < 0 ? err_errno(e, errno, "fork") : pid;
    close(ends[1]);
    *ret_pipe = ends[0];
    return rv;
}

/* Where tar found blocks of zeros in place of a header. Zeros in a file's content do not count. */
struct archive_end {
    uint64_t first_zero_block, zero_blocks;
    uint64_t blocks; /* of the whole archive */
};

/* With --block-number and --ignore-zeros, tar reads all input and prints only these two lines. */
static struct archive_end read_end(FILE *tar_output)
{
    struct archive_end end = {0};
    for (char line[128], *rest; fgets(line, sizeof(line), tar_output) != NULL;) {
        uint64_t block = strtoull(line + strcspn(line, " "), &rest, 10); /* "block 7: ..." */
        if (strcmp(rest, ": ** End of File **\n") == 0)
            end.blocks = block;
        else if (strcmp(rest, ": ** Block of NULs **\n") == 0 && end.zero_blocks++ == 0)
            end.first_zero_block = block;
    }
    return end;
}

/* tar itself succeeds in each of these cases. */
static int check_end(struct archive_end end, struct err *e)
{
    if (end.zero_blocks == end.blocks)
        return err_set(e, ERR_CORRUPT, "the archive is empty: check the command that wrote it");
    if (end.zero_blocks > 0 && end.first_zero_block + end.zero_blocks != end.blocks)
        return err_set(e, ERR_CORRUPT,
                       "the archive has data after an end-of-archive marker: it is damaged, or "
                       "several archives were joined");
    if (end.zero_blocks < END_MARKER_BLOCKS)
        return err_set(e, ERR_CORRUPT,
                       "the archive is incomplete: it has no end-of-archive marker");
    return 0;
}

/* Takes `in`. */
static int extract(const char *dir, const char *compression, int in, struct err *e)
{
    const char *const argv[] = {"tar",
                                "--extract",
                                "--file=-",
                                "--same-owner",
                                "--same-permissions",
                                "--block-number",
                                "--ignore-zeros",
                                "--warning=no-timestamp",
                                "--warning=no-unknown-keyword",
                                TAR_ATTRIBUTES,
                                compression,
                                NULL};
    CLEANUP(closep) int out = -1;
    pid_t tar =
        start_tar((struct sandbox){.dir = dir, .is_writable = true, .argv = argv}, in, &out, e);
    close(in);
    if (tar < 0)
        return tar;
    FILE *lines = fdopen(out, "r");
    if (lines == NULL)
        return err_errno(e, errno, "read from tar");
    out = -1;
    const struct archive_end end = read_end(lines);
    (void)fclose(lines); /* it was only read */
    int code = sandbox_wait(tar);
    return code != 0 ? err_set(e, ERR_IO, "tar exited with code %d", code) : check_end(end, e);
}

int tarball_unpack(const char *dir, struct err *e)
{
    /* syncfs() reports the write errors since its descriptor was opened, so that comes first. */
    CLEANUP(closep) int dirfd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dirfd < 0)
        return err_errno(e, errno, "open %s", dir);
    CLEANUP(freep) uint8_t *chunk = xmalloc(CHUNK_BYTES);
    size_t n = read_chunk(STDIN_FILENO, chunk);
    if (n == 0)
        return check_end((struct archive_end){0}, e);
    int archive = -1;
    pid_t feeder = start_feeder(chunk, n, &archive, e);
    if (feeder < 0) {
        closep(&archive);
        return feeder;
    }
    int rv = extract(dir, decompress_flag(chunk, n), archive, e);
    (void)kill(feeder, SIGKILL); /* if tar has failed, it may still wait for input */
    (void)sandbox_wait(feeder);
    return rv == 0 && syncfs(dirfd) < 0 ? err_errno(e, errno, "sync %s", dir) : rv;
}
