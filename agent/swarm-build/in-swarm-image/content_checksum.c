/* content_checksum.c - the digest of what a selection would copy, for the build cache. */
#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "agent/swarm-build/in-swarm-image/digest_cache.h"
#include "agent/swarm-build/in-swarm-image/operations.h"
#include "agent/swarm-build/in-swarm-image/sources.h"
#include "common/map.h"
#include "common/mem.h"

#define BLOCK_BYTES (256 * 1024)
/* Hashing this much is faster than loading the digest cache of a large context. */
#define UNCACHED_BYTES_MAX (1 << 20)
#define OPEN_COST_BYTES    (16 * 1024)

struct checksum {
    struct hasher *all, *file;
    char *block;
    struct map first_names; /* of files with hard links, by device and inode */
    struct digest_cache *cache;
    struct timespec started;
    int64_t cacheable_bytes, matches;
};

static void add_text(struct hasher *h, const char *text)
{
    hasher_update(h, text, strlen(text) + 1);
}

static void add_number(struct hasher *h, uint64_t n)
{
    hasher_update(h, &n, sizeof(n));
}

static int add_xattr(void *arg, const char *name, const void *value, size_t n, struct err *e)
{
    (void)e;
    add_text(arg, name);
    add_number(arg, n);
    hasher_update(arg, value, n);
    return 0;
}

/* The extended attributes, and of a regular file the content. */
static int read_digest(struct checksum *c, const struct source_file *f, struct digest *ret,
                       struct err *e)
{
    CLEANUP(closep) int fd = source_open(f, e);
    hasher_reset(c->file);
    if (fd < 0 || source_xattrs(fd, add_xattr, c->file, e) < 0)
        return e->code;
    add_text(c->file, "");
    for (ssize_t n; S_ISREG(f->st.st_mode) && (n = read(fd, c->block, BLOCK_BYTES)) != 0;) {
        if (n < 0)
            return err_errno(e, errno, "read %s in %s", f->name, f->match);
        hasher_update(c->file, c->block, (size_t)n);
    }
    *ret = hasher_finish(c->file);
    return 0;
}

static int add_content(struct checksum *c, const struct source_file *f, struct err *e)
{
    struct digest d;
    c->cacheable_bytes += f->has_digest_cache ? f->st.st_size + OPEN_COST_BYTES : 0;
    if (c->cache == NULL && c->cacheable_bytes > UNCACHED_BYTES_MAX)
        c->cache = digest_cache_open(CONFINED_FD, c->started);
    struct digest_cache *cache = f->has_digest_cache ? c->cache : NULL;
    if (cache == NULL || !digest_cache_find(cache, &f->st, &d)) {
        if (read_digest(c, f, &d, e) < 0)
            return e->code;
        if (cache != NULL)
            digest_cache_add(cache, &f->st, &d);
    }
    add_text(c->all, d.hex);
    return 0;
}

static void add_first_name(struct checksum *c, const struct source_file *f)
{
    const uint64_t inode[] = {f->st.st_dev, f->st.st_ino};
    bool has_links = S_ISREG(f->st.st_mode) && f->st.st_nlink > 1;
    const char *first = has_links ? map_get(&c->first_names, inode, sizeof(inode)) : NULL;
    add_text(c->all, first != NULL ? first : "");
    if (has_links && first == NULL)
        map_set(&c->first_names, inode, sizeof(inode), xstrdup(f->path));
}

static int add_file(void *arg, const struct source_file *f, struct err *e)
{
    struct checksum *c = arg;
    add_text(c->all, f->path);
    if (f->path[0] == '\0') {
        c->matches++;
        add_number(c->all, f->source);
        add_text(c->all, strrchr(f->match, '/'));
        map_done(&c->first_names, free);
        map_init(&c->first_names, 0);
    }
    if (f->is_tree_root)
        return 0; /* its owner and mode depend on how the tree came here */
    add_number(c->all, f->st.st_mode);
    add_number(c->all, f->st.st_uid);
    add_number(c->all, f->st.st_gid);
    add_first_name(c, f);
    if (S_ISREG(f->st.st_mode) || S_ISDIR(f->st.st_mode))
        return add_content(c, f, e);
    if (!S_ISLNK(f->st.st_mode))
        return 0;
    CLEANUP(freep) char *target = source_read_link(f, e);
    if (target == NULL)
        return e->code;
    add_text(c->all, target);
    return 0;
}

static int sum_in_child(void *selection, struct confined_result *ret, struct err *e)
{
    struct checksum c = {.all = hasher_new(), .file = hasher_new(), .block = xmalloc(BLOCK_BYTES)};
    clock_gettime(CLOCK_REALTIME_COARSE, &c.started);
    map_init(&c.first_names, 0);
    int rv = sources_walk(selection, &(struct source_visitor){.enter = add_file, .arg = &c}, e);
    ret->digest = hasher_finish(c.all);
    ret->number = c.matches;
    digest_cache_close(c.cache);
    map_done(&c.first_names, free);
    hasher_free(c.all);
    hasher_free(c.file);
    free(c.block);
    return rv;
}

/* Records name their device, so the first cache serves every source. *ret_fd stays if none has one.
 */
static int open_digest_cache(const FilesRequest *selection, int *ret_fd, struct err *e)
{
    for (size_t i = 0; i < selection->n_sources; i++) {
        const char *path = selection->sources[i]->digest_cache;
        if (path[0] == '\0')
            continue;
        *ret_fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        return *ret_fd < 0 ? err_errno(e, errno, "open %s", path) : 0;
    }
    return 0;
}

int operation_checksum(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE};
    CLEANUP(closep) int cache = -1;
    if (open_digest_cache(r, &cache, e) < 0 || sources_mount(&c, r, e) < 0)
        return e->code;
    c.fd = cache;
    if (confined_run(&c, sum_in_child, r, e) < 0)
        return e->code;
    field_set(&ret->digest, digest_text(&c.result.digest).s);
    ret->matches = (uint64_t)c.result.number;
    return 0;
}
