/* build.c - `swarm-image build`: a context from stdin, its Dockerfile run by buildah, and what
 * comes of it taken into the store like a stranger's image. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/image/config.h"
#include "agent/swarm-image/build/build_bases.h"
#include "agent/swarm-image/build/buildah.h"
#include "agent/swarm-image/build/dockerfile.h"
#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/assemble.h"
#include "agent/swarm-image/layers/blobs.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define DOCKERFILE_BYTES_MAX (1u << 20)
#define OUTPUT               "dir:" BUILDAH_HOME "/built"

static const char *text_of(const struct job *job, const char *key)
{
    const char *text = json_string_value(json_get(job->details, key));
    return text != NULL ? text : "";
}

/* A regular file below `dir` of the job's directory, which no link leaves. */
static int open_in(const struct job *job, const char *dir, const char *name, struct err *e)
{
    struct stat st;
    CLEANUP(freep) char *path = xasprintf("%s/%s", job->tmp, dir);
    CLEANUP(closep) int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = root < 0 ? err_errno(e, errno, "open %s", path)
                      : fs_open_in_root(root, name, O_RDONLY | O_NONBLOCK, 0, e);
    if (fd < 0 || (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)))
        return fd;
    close(fd);
    return err_set(e, ERR_INVALID, "%s is not a regular file", name);
}

static int read_in(const struct job *job, const char *dir, const char *name, size_t bytes_max,
                   struct buf *ret, struct err *e)
{
    CLEANUP(closep) int fd = open_in(job, dir, name, e);
    return fd < 0 ? fd : fs_read_fd(fd, bytes_max, ret, e);
}

/* buildah gets copies: it would follow links out of the context, and run cpp over a "x.in". */
static int take_files(const struct job *job, struct buf *ret_dockerfile, struct err *e)
{
    const char *name =
        text_of(job, "dockerfile")[0] != '\0' ? text_of(job, "dockerfile") : "Dockerfile";
    CLEANUP(freep) char *dockerfile = xasprintf("%s/Dockerfile", job->tmp);
    CLEANUP(freep) char *ignore = xasprintf("%s/ignore", job->tmp);
    CLEANUP(buf_done) struct buf patterns = {0};
    int rv = read_in(job, "context", name, DOCKERFILE_BYTES_MAX, ret_dockerfile, e);
    if (rv == ERR_NOT_FOUND)
        return err_set(e, ERR_INVALID, "Cannot locate specified Dockerfile: %s", name);
    if (rv < 0)
        return err_wrap(e, "%s", name);
    rv = read_in(job, "context", ".dockerignore", DOCKERFILE_BYTES_MAX, &patterns, e);
    if (rv < 0 && rv != ERR_NOT_FOUND)
        return err_wrap(e, ".dockerignore");
    rv = fs_write_file(AT_FDCWD, ignore, buf_str(&patterns), patterns.len, 0600, e);
    return rv < 0 ? rv
                  : fs_write_file(AT_FDCWD, dockerfile, buf_str(ret_dockerfile),
                                  ret_dockerfile->len, 0600, e);
}

static void add_pairs(json_t *words, const char *flag, json_t *pairs)
{
    const char *key;
    json_t *value;
    json_object_foreach(pairs, key, value) {
        if (json_is_string(value))
            json_array_append_new(words,
                                  json_sprintf("%s=%s=%s", flag, key, json_string_value(value)));
    }
}

static json_t *build_words(const struct job *job)
{
    json_t *words =
        json_pack("[s s s s s s s s]", "build", "--isolation=chroot", "--format=docker",
                  "--pull=never", "--identity-label=false", "--tag=" OUTPUT,
                  "--file=" BUILDAH_HOME "/Dockerfile", "--ignorefile=" BUILDAH_HOME "/ignore");
    json_t *hosts = json_get(job->details, "hosts");
    add_pairs(words, "--build-arg", json_get(job->details, "args"));
    add_pairs(words, "--label", json_get(job->details, "labels"));
    for (size_t i = 0; i < json_array_size(hosts); i++)
        json_array_append_new(
            words, json_sprintf("--add-host=%s", json_string_value(json_array_get(hosts, i))));
    if (text_of(job, "target")[0] != '\0')
        json_array_append_new(words, json_sprintf("--target=%s", text_of(job, "target")));
    if (job->platform_asked)
        json_array_append_new(words,
                              json_sprintf("--platform=%s", platform_text(&job->platform).s));
    if (json_is_true(json_get(job->details, "squash")))
        json_array_append_new(words, json_string("--squash"));
    return words;
}

/* "[1/2] STEP 2/3: RUN x" is "Step 2/3 : RUN x". How the image is written out is not told. */
static void on_line(void *arg, const char *line)
{
    bool *is_committing = arg;
    const char *stage_end = line[0] == '[' ? strstr(line, "] ") : NULL;
    const char *rest = stage_end != NULL ? stage_end + 2 : line;
    size_t n = strncmp(rest, "STEP ", 5) == 0 ? strspn(rest + 5, "0123456789/") : 0;
    *is_committing |= strcmp(rest, "COMMIT " OUTPUT "\n") == 0;
    if (*is_committing)
        return;
    json_t *text = n > 0 && rest[5 + n] == ':'
                       ? json_sprintf("Step %.*s %s", (int)n, rest + 5, rest + 5 + n)
                       : json_string(line);
    out_line("progress", json_pack("{s:o}", "stream", text));
}

static int keep_layers(const struct job *job, struct manifest *m, struct err *e)
{
    for (size_t i = 0; i < m->len; i++) {
        struct descriptor *d = &m->entries[i];
        CLEANUP(closep) int had = blob_open(job, &d->digest, e);
        if (had >= 0)
            continue;
        CLEANUP(closep) int fd = open_in(job, "built", d->digest.hex, e);
        if (fd < 0 || blob_keep_stream(job, fd, &d->digest, &d->size, e) < 0)
            return e->code;
    }
    return 0;
}

static int take_image(const struct job *job, struct err *e)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(buf_done) struct buf config = {0};
    CLEANUP(manifest_done) struct manifest m = {0};
    if (read_in(job, "built", "manifest.json", MANIFEST_BYTES_MAX, &text, e) < 0 ||
        manifest_parse(&m, NULL, text.data, text.len, e) < 0 ||
        read_in(job, "built", m.config.digest.hex, IMAGE_CONFIG_BYTES_MAX, &config, e) < 0 ||
        keep_layers(job, &m, e) < 0)
        return err_wrap(e, "the image that buildah built");
    return assemble_made(job, &config, m.entries, m.len, e);
}

int verb_build(struct job *job, struct err *e)
{
    CLEANUP(buf_done) struct buf dockerfile = {0};
    CLEANUP(freep) char *context = xasprintf("%s/context", job->tmp);
    bool is_committing = false;
    job->platform_asked = text_of(job, "platform")[0] != '\0';
    /* The context first: a client hears nothing while it sends. */
    if (load_unpack_stdin(job, context, e) < 0 || buildah_check(e) < 0 ||
        (job->platform_asked && platform_parse(text_of(job, "platform"), &job->platform, e) < 0) ||
        take_files(job, &dockerfile, e) < 0)
        return e->code;
    CLEANUP(json_decrefp) json_t *words = build_words(job);
    CLEANUP(json_decrefp)
    json_t *bases = dockerfile_bases(buf_str(&dockerfile), json_get(job->details, "args"),
                                     text_of(job, "target"));
    if (build_bases_give(job, bases, words, e) < 0)
        return e->code;
    json_array_append_new(words, json_string(BUILDAH_HOME "/context"));
    bool has_network = strcmp(text_of(job, "network"), "none") != 0;
    if (buildah_run(job, words, has_network, on_line, &is_committing, e) < 0)
        return e->code;
    return take_image(job, e);
}
