/* digest_cache.c - see digest_cache.h. */
#include "agent/swarm-build/in-swarm-image/digest_cache.h"

#include <unistd.h>

#include "common/fs.h"
#include "common/map.h"
#include "common/mem.h"

#define RECORDS_MAX       1000000
#define SPARE_RECORDS     1024
#define WHOLE_SECONDS_LAG 2 /* where the file system's times have no fractions */

struct record {
    uint64_t inode[2]; /* with its device */
    int64_t size, times[4];
    char hex[DIGEST_HEX_CHARS];
    uint64_t check; /* of all before it */
};

struct digest_cache {
    int fd;
    struct timespec now;
    struct buf loaded, added; /* struct record */
    struct map by_inode;      /* the last of `loaded` */
    bool needs_rewrite;
};

static struct record record_of(const struct stat *st)
{
    return (struct record){
        .inode = {st->st_dev, st->st_ino},
        .size = st->st_size,
        .times = {st->st_mtim.tv_sec, st->st_mtim.tv_nsec, st->st_ctim.tv_sec, st->st_ctim.tv_nsec},
    };
}

static uint64_t check_of(const struct record *r)
{
    return hash_bytes(r, offsetof(struct record, check), 1);
}

struct digest_cache *digest_cache_open(int fd, struct timespec now)
{
    struct digest_cache *c = xcalloc(1, sizeof(*c));
    c->fd = fd;
    c->now = now;
    map_init(&c->by_inode, 0);
    if (fs_read_fd(fd, RECORDS_MAX * sizeof(struct record), &c->loaded, NULL) < 0) {
        c->needs_rewrite = true;
        return c;
    }
    struct record *records = (struct record *)(void *)c->loaded.data;
    size_t n = c->loaded.len / sizeof(*records), good = 0;
    for (; good < n && records[good].check == check_of(&records[good]); good++)
        map_set(&c->by_inode, records[good].inode, sizeof(records->inode), &records[good]);
    c->needs_rewrite =
        good * sizeof(*records) < c->loaded.len || good > 2 * c->by_inode.len + SPARE_RECORDS;
    return c;
}

void digest_cache_close(struct digest_cache *c)
{
    if (c == NULL)
        return;
    CLEANUP(buf_done) struct buf out = {0};
    if (c->needs_rewrite && ftruncate(c->fd, 0) == 0) {
        const struct record *r;
        for (size_t it = 0; (r = map_next(&c->by_inode, &it, NULL, NULL)) != NULL;)
            buf_add(&out, r, sizeof(*r));
    }
    if (c->added.len > 0)
        buf_add(&out, c->added.data, c->added.len);
    (void)fs_write_all(c->fd, out.data, out.len, NULL); /* else they are hashed again */
    map_done(&c->by_inode, NULL);
    buf_done(&c->loaded);
    buf_done(&c->added);
    free(c);
}

bool digest_cache_find(const struct digest_cache *c, const struct stat *st, struct digest *ret)
{
    const struct record wanted = record_of(st);
    const struct record *r = map_get(&c->by_inode, wanted.inode, sizeof(wanted.inode));
    if (r == NULL || memcmp(r, &wanted, offsetof(struct record, hex)) != 0)
        return false;
    *ret = (struct digest){0};
    memcpy(ret->hex, r->hex, sizeof(r->hex));
    return true;
}

void digest_cache_add(struct digest_cache *c, const struct stat *st, const struct digest *d)
{
    struct timespec changed = st->st_ctim;
    if (changed.tv_nsec == 0)
        changed.tv_sec += WHOLE_SECONDS_LAG;
    if (changed.tv_sec != c->now.tv_sec ? changed.tv_sec > c->now.tv_sec
                                        : changed.tv_nsec >= c->now.tv_nsec)
        return;
    struct record r = record_of(st);
    memcpy(r.hex, d->hex, sizeof(r.hex));
    r.check = check_of(&r);
    buf_add(&c->added, &r, sizeof(r));
}
