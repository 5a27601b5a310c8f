/* build_upload.c - see build_upload.h.
 *
 * Every file is hashed for every command, so no edit can hide behind a size or a time. */
#include "cli/image/build_upload.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/image/build_context.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/linux/spawn.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/hex.h"
#include "common/time_units.h"
#include "model/api/build_files.h"

#define BLOCK_BYTES     (64 << 10)
#define PART_FILES      64         /* on average */
#define BATCH_BYTES     (16 << 20) /* an interrupted upload loses at most one batch */
#define TAR_BLOCK_BYTES 512
#define READERS         4
#define NEEDS_ARCHIVE   "archive" /* in `uploaded`: the daemon lacks the route */
#define GUESSES         4
#define GUESS_BYTES_MAX (32 << 10)

struct listed {
    char *source, *path; /* on this machine, and in the list */
    char *digest, *link; /* NULL: none */
    struct stat st;
    const struct blob *entries, *times; /* of its part */
};

struct blob {
    char *digest;
    struct buf text;     /* of a piece of the list */
    struct listed *file; /* or a file that had this content when it was last read */
};

struct upload {
    struct listed **files;
    size_t n_files;
    struct map by_path, by_inode; /* struct listed */
    struct map blobs, sent;       /* by digest */
    const struct blob *list;
    struct temp_dir temp;
    int batch; /* an archive in `temp`, of the blobs for the next request; -1: none yet */
    int64_t batch_bytes;
    bool has_changed; /* a file, since the list was made */

    char *dir, *dockerfile; /* what `thread` reads ahead */
    pthread_t thread;
    bool has_thread;
    _Atomic bool is_abandoned;
};

static void blob_free(void *arg)
{
    struct blob *b = arg;
    free(b->digest);
    buf_done(&b->text);
    free(b);
}

static struct upload *upload_new(void)
{
    struct upload *u = xmemdup(&(struct upload){.batch = -1}, sizeof(*u));
    map_init(&u->by_path, 0);
    map_init(&u->by_inode, 0);
    map_init(&u->blobs, 0);
    map_init(&u->sent, 0);
    return u;
}

static void stop_thread(struct upload *u)
{
    u->is_abandoned = true;
    if (u->has_thread)
        pthread_join(u->thread, NULL);
    u->has_thread = false;
}

void build_upload_freep(struct upload **up)
{
    CLEANUP(freep) struct upload *u = STEAL(*up);
    if (u == NULL)
        return;
    stop_thread(u);
    for (size_t i = 0; i < u->n_files; i++) {
        free(u->files[i]->source);
        free(u->files[i]->path);
        free(u->files[i]->digest);
        free(u->files[i]->link);
        free(u->files[i]);
    }
    free(u->files);
    free(u->dir);
    free(u->dockerfile);
    map_done(&u->by_path, NULL);
    map_done(&u->by_inode, NULL);
    map_done(&u->blobs, blob_free);
    map_done(&u->sent, NULL);
    closep(&u->batch);
    temp_dir_done(&u->temp);
}

/* ---- the files ---- */

static int64_t changed_ns(const struct stat *st)
{
    return st->st_ctim.tv_sec * SECOND_NS + st->st_ctim.tv_nsec;
}

static bool is_untouched(const struct stat *before, const struct stat *now)
{
    return before->st_dev == now->st_dev && before->st_ino == now->st_ino &&
           before->st_size == now->st_size && changed_ns(before) == changed_ns(now);
}

/* Sets the digest and the status to what was read, and writes that to `copy_fd` unless it is -1.
 * The copy of an untouched file is not hashed again: the node does that, and would miss the blob.
 */
static int read_file(struct listed *f, int copy_fd, struct err *e)
{
    CLEANUP(closep) int fd = open(f->source, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const struct stat listed = f->st;
    if (fd < 0 || fstat(fd, &f->st) < 0)
        return err_errno(e, errno, "read %s", f->source);
    const bool is_known = f->digest != NULL && is_untouched(&listed, &f->st);
    uint8_t block[BLOCK_BYTES], sum[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    int rv = EVP_DigestInit(hash, EVP_sha256()) == 1 ? 0 : err_set(e, ERR_IO, "no SHA-256");
    off_t size = 0;
    for (ssize_t n; rv == 0 && S_ISREG(f->st.st_mode) && (n = read(fd, block, sizeof(block))) != 0;
         size += n) {
        if (n < 0 || (!is_known && EVP_DigestUpdate(hash, block, (size_t)n) != 1))
            rv = err_errno(e, errno, "read %s", f->source);
        else if (copy_fd >= 0)
            rv = fs_write_all(copy_fd, block, (size_t)n, e);
    }
    struct stat after;
    if (rv == 0 &&
        (EVP_DigestFinal(hash, sum, NULL) != 1 || fstat(fd, &after) < 0 ||
         !S_ISREG(after.st_mode) || size != f->st.st_size || !is_untouched(&f->st, &after)))
        rv = err_set(e, ERR_IO, "%s changed while it was read", f->source);
    EVP_MD_CTX_free(hash);
    if (rv < 0 || is_known)
        return rv;
    free(f->digest);
    f->digest = hex_text(sum, sizeof(sum));
    return 0;
}

static int read_link(struct upload *u, struct listed *f, struct err *e)
{
    char target[PATH_MAX];
    ssize_t n = S_ISLNK(f->st.st_mode) ? readlink(f->source, target, sizeof(target)) : 0;
    if (n != 0) {
        f->link = n > 0 ? xstrndup(target, (size_t)n) : NULL;
        return n > 0 ? 0 : err_errno(e, errno, "read %s", f->source);
    }
    const uint64_t inode[] = {f->st.st_dev, f->st.st_ino};
    if (!S_ISREG(f->st.st_mode) || f->st.st_nlink == 1)
        return 0;
    const struct listed *first = map_get(&u->by_inode, inode, sizeof(inode));
    if (first != NULL)
        f->link = xstrdup(first->path);
    else
        map_set(&u->by_inode, inode, sizeof(inode), f);
    return 0;
}

/* Takes both strings. `source` NULL: a directory of which .dockerignore leaves only some files. */
static int add_file(struct upload *u, char *source, char *path, struct err *e)
{
    const char *slash = strrchr(path, '/');
    if (slash != NULL && map_get(&u->by_path, path, (size_t)(slash - path)) == NULL)
        (void)add_file(u, NULL, xstrndup(path, (size_t)(slash - path)), e); /* it cannot fail */
    struct listed *f = xcalloc(1, sizeof(*f));
    *f = (struct listed){.source = source, .path = path, .st.st_mode = S_IFDIR | 0755};
    u->files = xreallocarray(u->files, u->n_files + 1, sizeof(struct listed *));
    u->files[u->n_files++] = f;
    map_sets(&u->by_path, path, f);
    if (source != NULL && lstat(source, &f->st) < 0)
        return err_errno(e, errno, "read %s", source);
    return read_link(u, f, e);
}

static int add_files(struct upload *u, const struct build_context *c, struct err *e)
{
    const char *end = (const char *)c->names.data + c->names.len;
    for (const char *name = (const char *)c->names.data; name < end; name += strlen(name) + 1) {
        bool is_extra = c->extras.path != NULL && name[0] == '/';
        const char *rest = name + (is_extra ? strlen(c->extras.path) + 1 : strlen("./"));
        char *path = is_extra && starts_with(rest, BUILD_CONTEXT_NAMED)
                         ? xstrdup(rest)
                         : xasprintf(BUILD_FILES_MAIN "/%s", rest);
        if (strcmp(strrchr(path, '/'), "/.") == 0)
            *strrchr(path, '/') = '\0';
        if (add_file(u, is_extra ? xstrdup(name) : xasprintf("%s/%s", c->dir, rest), path, e) < 0)
            return e->code;
    }
    return 0;
}

/* A thread, which hashes every READERS-th file. */
struct reader {
    const struct upload *upload;
    size_t first;
    pthread_t thread;
    bool has_thread;
    struct err error;
};

static void *read_share(void *arg)
{
    struct reader *r = arg;
    for (size_t i = r->first; i < r->upload->n_files && r->error.code == 0; i += READERS)
        if (r->upload->is_abandoned)
            (void)err_set(&r->error, ERR_CANCELED, "interrupted");
        else if (S_ISREG(r->upload->files[i]->st.st_mode) && r->upload->files[i]->digest == NULL)
            (void)read_file(r->upload->files[i], -1, &r->error); /* the error tells */
    return NULL;
}

static int read_files(const struct upload *u, struct err *e)
{
    struct reader readers[READERS];
    int rv = 0;
    for (struct reader *r = readers; r < readers + READERS; r++) {
        *r = (struct reader){.upload = u, .first = (size_t)(r - readers)};
        r->has_thread = pthread_create(&r->thread, NULL, read_share, r) == 0;
    }
    for (struct reader *r = readers; r < readers + READERS; r++) {
        if (r->has_thread)
            pthread_join(r->thread, NULL);
        else
            read_share(r);
        if (r->error.code != 0)
            rv = err_copy(e, r->error.code, &r->error);
    }
    return rv;
}

/* ---- the list ---- */

static struct blob *blob_of(struct upload *u, const char *digest)
{
    struct blob *b = map_gets(&u->blobs, digest);
    if (b == NULL) {
        b = xmemdup(&(struct blob){.digest = xstrdup(digest)}, sizeof(*b));
        map_sets(&u->blobs, digest, b);
    }
    return b;
}

static char *digest_of_text(const struct buf *text)
{
    return hex_sha256(text->data, text->len);
}

/* Empties `text`. */
static const struct blob *add_text(struct upload *u, struct buf *text)
{
    CLEANUP(freep) char *digest = digest_of_text(text);
    struct blob *b = blob_of(u, digest);
    buf_done(&b->text);
    b->text = *text;
    *text = (struct buf){0};
    return b;
}

static void add_field(struct buf *to, const char *text)
{
    buf_adds(to, text != NULL ? text : "");
    buf_add(to, "", 1);
}

static void add_number(struct buf *to, long long n)
{
    buf_addf(to, "%lld", n);
    buf_add(to, "", 1);
}

/* A path decides where a part ends, so a file that is added or removed changes only its own. */
static void make_list(struct upload *u)
{
    struct buf list = {0}, entries = {0}, times = {0};
    for (size_t i = 0, first = 0; i < u->n_files; i++) {
        struct listed *f = u->files[i];
        add_field(&entries, f->path);
        add_number(&entries, f->st.st_mode);
        add_number(&entries, f->digest != NULL ? f->st.st_size : 0);
        add_field(&entries, f->digest);
        add_field(&entries, f->link);
        add_number(&times, f->st.st_mtime);
        if (f->digest != NULL)
            blob_of(u, f->digest)->file = f;
        if (i + 1 < u->n_files && hash_bytes(f->path, strlen(f->path), 0) % PART_FILES != 0)
            continue;
        f->entries = add_text(u, &entries);
        f->times = add_text(u, &times);
        for (; first <= i; first++) {
            u->files[first]->entries = f->entries;
            u->files[first]->times = f->times;
        }
        add_field(&list, f->entries->digest);
        add_field(&list, f->times->digest);
    }
    u->list = add_text(u, &list);
    u->has_changed = false;
}

/* ---- requests ---- */

static int open_batch(struct upload *u, struct err *e)
{
    if (u->temp.path == NULL && temp_dir_create(&u->temp, "/var/tmp", e) < 0)
        return e->code;
    CLEANUP(freep) char *path = xasprintf("%s/batch", u->temp.path);
    u->batch = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    return u->batch < 0 ? err_errno(e, errno, "create %s", path) : 0;
}

/* Writes the header (POSIX, "ustar Interchange Format") before a content of `size` bytes, and the
 * archive's end after it. The name is only unique. The size is binary, as GNU's, to pass 8 GiB. */
static int end_member(struct upload *u, int64_t size, struct err *e)
{
    struct {
        char name[100], mode[8], owner[16];
        uint8_t size[12];
        char mtime[12], checksum[8], type, link[100], magic[8], rest[247];
    } header = {.mode = "0000600", .size = {0x80}, .type = '0', .magic = "ustar  "};
    static_assert(sizeof(header) == TAR_BLOCK_BYTES);
    (void)snprintf(header.name, sizeof(header.name), "%" PRId64, u->batch_bytes);
    memcpy(header.size + 4, &(uint64_t){htobe64((uint64_t)size)}, sizeof(uint64_t));
    unsigned sum = ' ' * sizeof(header.checksum);
    for (size_t i = 0; i < sizeof(header); i++)
        sum += ((const uint8_t *)&header)[i];
    (void)snprintf(header.checksum, sizeof(header.checksum), "%06o", sum & 0777777);
    const off_t at = u->batch_bytes;
    u->batch_bytes += TAR_BLOCK_BYTES + roundup(size, TAR_BLOCK_BYTES);
    return pwrite(u->batch, &header, sizeof(header), at) != sizeof(header) ||
                   ftruncate(u->batch, u->batch_bytes + 2 * TAR_BLOCK_BYTES) < 0
               ? err_errno(e, errno, "write to %s", u->temp.path)
               : 0;
}

/* A file that was edited since it was listed goes as it is now, and the list must follow. */
static int add_to_batch(struct upload *u, const struct blob *b, struct err *e)
{
    if (map_gets(&u->sent, b->digest) != NULL)
        return 0;
    if (u->batch < 0 && open_batch(u, e) < 0)
        return e->code;
    if (lseek(u->batch, u->batch_bytes + TAR_BLOCK_BYTES, SEEK_SET) < 0)
        return err_errno(e, errno, "write to %s", u->temp.path);
    const bool is_text = b->text.len > 0;
    if ((is_text ? fs_write_all(u->batch, b->text.data, b->text.len, e)
                 : read_file(b->file, u->batch, e)) < 0)
        return e->code;
    map_sets(&u->sent, is_text ? b->digest : b->file->digest, u);
    u->has_changed |= !is_text && strcmp(b->file->digest, b->digest) != 0;
    return end_member(u, is_text ? (int64_t)b->text.len : b->file->st.st_size, e);
}

/* After an edit, the node lacks just the newest files. Sending these unasked saves two requests. */
static int add_newest_to_batch(struct upload *u, struct err *e)
{
    const struct listed *newest[GUESSES] = {0};
    for (size_t i = 0; i < u->n_files; i++) {
        const struct listed *f = u->files[i];
        for (size_t k = 0; k < GUESSES && f != NULL; k++) {
            const struct listed *other = newest[k];
            if (other == NULL || changed_ns(&f->st) > changed_ns(&other->st)) {
                newest[k] = f;
                f = other;
            }
        }
    }
    for (size_t k = 0; k < GUESSES && newest[k] != NULL; k++) {
        const struct listed *f = newest[k];
        if (add_to_batch(u, f->entries, e) < 0 || add_to_batch(u, f->times, e) < 0 ||
            (f->digest != NULL && f->st.st_size <= GUESS_BYTES_MAX &&
             add_to_batch(u, blob_of(u, f->digest), e) < 0))
            return e->code;
    }
    return 0;
}

static int send_batch(struct upload *u, struct app *a, const char *stack, json_t **ret,
                      struct err *e)
{
    CLEANUP(response_done) struct response response = {0};
    CLEANUP(query_done) struct query q;
    query_init(&q, BUILD_FILES_PATH, NULL);
    if (u->has_changed)
        make_list(u);
    query_add(&q, "files", u->list->digest);
    if (stack != NULL)
        query_add(&q, "stack", stack);
    if (add_to_batch(u, u->list, e) < 0)
        return e->code;
    CLEANUP(closep) int batch = u->batch;
    struct tar gzip = {.fd = batch};
    const struct spawn how = {.argv = (const char *[]){"gzip", "-1", NULL},
                              SPAWN_FDS(batch, SPAWN_PIPE, STDERR_FILENO),
                              .ret_pipe = &gzip.fd};
    u->batch = -1;
    u->batch_bytes = 0;
    if (lseek(batch, 0, SEEK_SET) < 0 ||
        (client_is_remote(a->client) && (gzip.pid = spawn_start(&how)) < 0))
        return err_errno(e, errno, "start gzip");
    const struct request r = {
        .method = "POST", .path = query_path(&q), .upload = true, .upload_fd = gzip.fd};
    int rv = client_call_once(a->client, &r, &response, e);
    if (rv == 0 && response.status >= 400)
        rv = response_error(&response, e);
    if (gzip.pid > 0 && tar_finish(&gzip, 0, &(struct err){0}) < 0 && rv == 0)
        rv = err_set(e, ERR_IO, "gzip failed");
    if (rv < 0)
        return rv;
    *ret = json_parse(buf_str(&response.body), response.body.len, NULL);
    return json_is_array(json_get(*ret, "Missing")) ? 0
                                                    : err_set(e, ERR_NOT_FOUND, "no such route");
}

/* Each request has a blob that no earlier one had, so this ends. */
static int send_missing(struct upload *u, struct app *a, const char *stack, struct err *e)
{
    for (;;) {
        CLEANUP(json_decrefp) json_t *answer = NULL;
        if (send_batch(u, a, stack, &answer, e) < 0)
            return e->code;
        const json_t *missing = json_get(answer, "Missing");
        if (json_array_size(missing) == 0)
            return 0;
        for (size_t i = 0; i < json_array_size(missing) && u->batch_bytes < BATCH_BYTES; i++) {
            const char *digest = json_string_value(json_array_get(missing, i));
            const struct blob *b = digest != NULL ? map_gets(&u->blobs, digest) : NULL;
            if (b == NULL || (i == 0 && map_gets(&u->sent, digest) != NULL))
                return err_set(e, ERR_LIMIT, "the node's build cache does not keep the files");
            if (add_to_batch(u, b, e) < 0)
                return e->code;
        }
    }
}

static char *key_of(const struct build_context *c)
{
    CLEANUP(freep) char *names = digest_of_text(&c->names);
    return xasprintf("%s %s", names, c->dir);
}

/* It cannot know yet which files the build reads. After a failure, build_upload() reads the files
 * again, and reports it. */
static void *read_ahead(void *arg)
{
    struct upload *u = arg;
    CLEANUP(build_context_done) struct build_context c = {.is_abandoned = &u->is_abandoned};
    struct err ignored = {0};
    if (build_context_open(&c, u->dir, u->dockerfile, NULL, &ignored) == 0 &&
        build_context_list(&c, NULL, &ignored) == 0 && add_files(u, &c, &ignored) == 0)
        (void)read_files(u, &ignored);
    return NULL;
}

struct upload *build_upload_read_ahead(char *dir, char *dockerfile)
{
    struct upload *u = upload_new();
    sigset_t all, before;
    u->dir = dir;
    u->dockerfile = dockerfile;
    sigfillset(&all); /* they are the command's, which takes them from a signalfd */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    u->has_thread = pthread_create(&u->thread, NULL, read_ahead, u) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return u;
}

static void take_digests(struct upload *u, struct upload *ahead)
{
    stop_thread(ahead);
    for (size_t i = 0; i < u->n_files; i++) {
        struct listed *f = u->files[i];
        const struct listed *read = map_gets(&ahead->by_path, f->path);
        if (read != NULL && read->digest != NULL && is_untouched(&read->st, &f->st))
            f->digest = xstrdup(read->digest);
    }
}

static int upload_files(struct upload *u, struct app *a, const struct build_context *c,
                        const char *stack, struct upload *ahead, struct err *e)
{
    if (add_files(u, c, e) < 0)
        return e->code;
    if (ahead != NULL)
        take_digests(u, ahead);
    if (read_files(u, e) < 0)
        return e->code;
    make_list(u);
    return add_newest_to_batch(u, e) < 0 ? e->code : send_missing(u, a, stack, e);
}

int build_upload(struct app *a, const struct build_context *c, const char *stack, json_t *uploaded,
                 struct upload *ahead, char **ret_list, struct err *e)
{
    CLEANUP(build_upload_freep) struct upload *u = upload_new();
    CLEANUP(freep) char *key = key_of(c);
    const char *earlier = json_string_value(json_object_get(uploaded, key));
    if (earlier != NULL || json_object_get(uploaded, NEEDS_ARCHIVE) != NULL) {
        *ret_list = earlier != NULL ? xstrdup(earlier) : NULL;
        return 0;
    }
    int rv = upload_files(u, a, c, stack, ahead, e);
    if (rv == 0) {
        *ret_list = xstrdup(u->list->digest);
        (void)json_object_set_new_nocheck(uploaded, key, json_string(*ret_list));
    } else if (rv == ERR_CANCELED || rv == ERR_UNAVAILABLE || rv == ERR_UNAUTHENTICATED) {
        return rv;
    } else if (rv == ERR_NOT_FOUND || rv == ERR_DENIED || rv == ERR_UNIMPLEMENTED) {
        (void)json_object_set_new(uploaded, NEEDS_ARCHIVE, json_true());
    } else {
        (void)fprintf(a->err, "Sending all files instead of the changed ones: %s\n", e->msg);
    }
    return 0; /* if the obstacle stops a plain archive too, that reports it */
}
