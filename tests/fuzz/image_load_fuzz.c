/* image_load_fuzz.c - `load` reads nothing but its archive, and stores only what has the digest
 * that its name says. It announces only images whose layers are in the store.
 *
 * Form feeds divide the input into parts. In each, "@2" stands for the digest of the earlier part 2
 * and "#2" for its size. The last part is a script (tar_script.h) for the archive. The others are
 * added to it as blobs/sha256/DIGEST: JSON as it is, and anything else as a script for a layer. */
#include <dirent.h>

#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/layer.h"
#include "agent/swarm-image/layers/unpack.h"
#include "common/json.h"
#include "tests/fuzz/jail.h"
#include "tests/fuzz/tar_script.h"

#define PARTS_MAX  10
#define FILE_BYTES (4 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* ---- unpack.h in this process. The linker takes these in the place of unpack.c, whose two
 * sandboxed children for each archive would allow only a few runs a second. */

int unpack_stdin(const struct job *job, const char *dir, struct err *e)
{
    const struct untar_job plain = {.limits = job->limits};
    return fs_mkdirs(dir, 0700, e) < 0 ? e->code : untar_file(&plain, dir, STDIN_FILENO, e);
}

int unpack_start(struct unpack *u, int blob_fd, const char *dir, const char *empty,
                 const struct limits *limits, bool whiteouts, struct err *e)
{
    (void)empty;
    *u =
        (struct unpack){.job = {.limits = *limits, .whiteouts = whiteouts}, .untar_in_fd = blob_fd};
    CLEANUP(buf_done) struct buf tar = {0};
    if (fs_read_fd(blob_fd, FILE_BYTES, &tar, e) < 0)
        return e->code;
    u->diff_id = digest_of(tar.data, tar.len);
    CLEANUP(closep) int in = jail_memory_file(tar.data, tar.len);
    CLEANUP(closep) int out = jail_memory_file(NULL, 0);
    CLEANUP(closep) int root = jail_fd(open(dir, O_PATH));
    int saved_in = jail_replace_fd(UNTAR_IN_FD, in);
    int saved_out = jail_replace_fd(UNTAR_OUT_FD, out);
    jail_change_root(root);
    u->untar_status = untar_run(&u->job);
    jail_change_root(jail.root);
    jail_restore_fd(UNTAR_IN_FD, saved_in);
    jail_restore_fd(UNTAR_OUT_FD, saved_out);
    lseek(out, 0, SEEK_SET);
    return fs_read_fd(out, SIZE_MAX, &u->notes, e);
}

int unpack_step(struct unpack *u, struct err *e)
{
    return u->untar_status == 0 ? 1 : err_set(e, ERR_CORRUPT, "%s", buf_str(&u->notes));
}

size_t unpack_poll(const struct unpack *u, struct pollfd fds[UNPACK_POLL_MAX])
{
    fds[0] = (struct pollfd){.fd = u->untar_in_fd, .events = POLLIN}; /* a file is always ready */
    return 1;
}

void unpack_done(struct unpack *u)
{
    buf_done(&u->notes);
}

/* ---- the archive */

static char *expanded(const char *part, const struct descriptor *blobs, size_t n)
{
    struct buf text = {0};
    for (const char *at = part; *at != '\0'; at++) {
        size_t i = (size_t)(at[1] - '0');
        if (*at == '@' && i < n)
            buf_adds(&text, blobs[i].digest.hex);
        else if (*at == '#' && i < n)
            buf_addf(&text, "%lld", (long long)blobs[i].size);
        else
            buf_add(&text, at, 1);
        at += (*at == '@' || *at == '#') && i < n;
    }
    return buf_steal_str(&text);
}

static int open_archive(char *input)
{
    struct descriptor blobs[PARTS_MAX];
    CLEANUP(buf_done) struct buf tar = {0};
    size_t n = 0;
    for (; n < PARTS_MAX && strchr(input, '\f') != NULL; n++) {
        CLEANUP(freep) char *text = expanded(strsep(&input, "\f"), blobs, n);
        CLEANUP(buf_done) struct buf blob = {0};
        if (text[0] == '{')
            buf_adds(&blob, text);
        else
            tar_add_script(&blob, text);
        blobs[n].digest = digest_of(blob.data, blob.len);
        blobs[n].size = (int64_t)blob.len;
        CLEANUP(freep) char *name = xasprintf("blobs/sha256/%s", blobs[n].digest.hex);
        tar_add(&tar, '0', "644", name, blob.data, blob.len);
    }
    CLEANUP(freep) char *script = expanded(input, blobs, n);
    tar_add_script(&tar, script);
    return jail_memory_file(tar.data, tar.len);
}

/* ---- what must hold */

static void check_blobs(void)
{
    DIR *dir = opendir(JAIL_TREE "/blobs/sha256");
    assert(dir != NULL);
    for (const struct dirent *d; (d = readdir(dir)) != NULL;) {
        CLEANUP(buf_done) struct buf blob = {0};
        if (d->d_name[0] == '.')
            continue;
        int rv = fs_read_file(dirfd(dir), d->d_name, FILE_BYTES, &blob, NULL);
        assert(rv == 0);
        assert(strcmp(digest_of(blob.data, blob.len).hex, d->d_name) == 0);
    }
    closedir(dir);
}

static struct digest digest_in(const json_t *object, const char *key)
{
    struct digest d;
    const char *text = json_string_value(json_object_get(object, key));
    bool is_digest = text != NULL && digest_parse(text, &d);
    assert(is_digest);
    return d;
}

static void check_image(const struct job *job, const json_t *image)
{
    const json_t *layers = json_object_get(image, "layers");
    struct digest id = digest_in(image, "id"), chain = {0};
    CLEANUP(closep) int config = blob_open(job, &id, NULL);
    assert(config >= 0);
    for (size_t i = 0; i < json_array_size(layers); i++) {
        struct digest diff_id = digest_in(json_array_get(layers, i), "diff_id");
        chain = digest_chain(&chain, &diff_id);
        CLEANUP(json_decrefp) json_t *stored = layer_find_whole(job, &chain);
        struct digest blob = digest_in(stored, "blob");
        assert(digest_equal(&blob, &diff_id)); /* no layer is compressed here */
    }
}

/* Returns the number of images. */
static size_t check_output(const struct job *job, int fd)
{
    CLEANUP(buf_done) struct buf text = {0};
    size_t images = 0;
    lseek(fd, 0, SEEK_SET);
    int rv = fs_read_fd(fd, SIZE_MAX, &text, NULL);
    assert(rv == 0);
    for (const char *line = buf_str(&text); *line != '\0'; line += strcspn(line, "\n") + 1) {
        CLEANUP(json_decrefp) json_t *j = json_parse(line, strcspn(line, "\n"), NULL);
        const json_t *image = json_object_get(j, "image");
        assert(json_object_size(j) == 1);
        if (image != NULL)
            check_image(job, image);
        images += image != NULL;
    }
    return images;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(freep) char *input = xstrndup(n > 0 ? (const char *)p : "", n);
    struct job job = {.store = JAIL_TREE,
                      .tmp = JAIL_TREE "/tmp",
                      .platform = {"linux", "amd64", ""},
                      .platform_asked = n % 2 == 1,
                      .limits = {.layer_bytes = FILE_BYTES / 16, .layer_entries = 40}};
    struct err e = {0};
    jail_enter();
    bool has_store = fs_mkdirs(JAIL_TREE "/blobs/sha256", 0700, NULL) == 0 &&
                     mkdir(JAIL_TREE "/layers", 0700) == 0 && mkdir(job.tmp, 0700) == 0;
    assert(has_store);
    CLEANUP(closep) int archive = open_archive(input);
    CLEANUP(closep) int output = jail_memory_file(NULL, 0);
    int saved_in = jail_replace_fd(STDIN_FILENO, archive);
    int saved_out = jail_replace_fd(STDOUT_FILENO, output);
    int rv = verb_load(&job, &e);
    jail_restore_fd(STDIN_FILENO, saved_in);
    jail_restore_fd(STDOUT_FILENO, saved_out);
    size_t images = check_output(&job, output);
    assert(rv == 0 ? images > 0 : e.msg[0] != '\0');
    check_blobs();
    jail_leave();
    return 0;
}
