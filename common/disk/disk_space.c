/* disk_space.c - see disk_space.h. */
#include "common/disk/disk_space.h"

#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>

#include "common/mem.h"
#include "common/text/units.h"

#define BYTES_PER_INODE 16384 /* as mkfs.ext4 provides them */

int disk_space_read(const char *path, struct disk_space *ret, struct err *e)
{
    struct statvfs s;
    if (statvfs(path, &s) < 0)
        return err_errno(e, errno, "read the free space of %s", path);
    *ret = (struct disk_space){.bytes = (uint64_t)s.f_blocks * s.f_frsize,
                               .free_bytes = (uint64_t)s.f_bavail * s.f_frsize,
                               .inodes = s.f_files,
                               .free_inodes = s.f_favail};
    return 0;
}

/* A size of a few bytes is a share without its percent sign. */
static bool parse_part(const char *text, size_t len, struct disk_threshold *t)
{
    bool is_share = len > 0 && text[len - 1] == '%';
    CLEANUP(freep) char *number = xstrndup(text, len - is_share);
    int64_t bytes;
    if (is_share)
        return units_parse_uint(number, 100, &t->percent, NULL) == 0;
    if (units_parse_size(number, &bytes, NULL) < 0 || bytes < 0 || (bytes > 0 && bytes <= 100))
        return false;
    t->bytes = (uint64_t)bytes;
    return true;
}

int disk_threshold_parse(const char *text, struct disk_threshold *ret, struct err *e)
{
    struct disk_threshold t = {.percent = 100, .bytes = UINT64_MAX};
    size_t first = strcspn(text, ",");
    const char *second = text[first] == ',' ? text + first + 1 : NULL;
    if (second != NULL)
        second += strspn(second, " ");
    bool is_one_kind_twice =
        second != NULL && (memchr(text, '%', first) != NULL) == (strchr(second, '%') != NULL);
    if (is_one_kind_twice || !parse_part(text, first, &t) ||
        (second != NULL && !parse_part(second, strlen(second), &t)))
        return err_set(
            e, ERR_INVALID,
            "\"%.100s\" is not an amount of free space: write a percentage (15%%), a size (20GiB), "
            "both (15%%,20GiB) for the lesser of them, or 0 to turn it off",
            text);
    *ret = t;
    return 0;
}

static uint64_t lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t disk_threshold_bytes(struct disk_threshold t, const struct disk_space *s)
{
    return lesser(s->bytes / 100 * t.percent, t.bytes);
}

bool disk_is_below(struct disk_threshold t, const struct disk_space *s, bool was_below)
{
    uint64_t bytes = disk_threshold_bytes(t, s);
    uint64_t inodes = lesser(s->inodes / 100 * lesser(t.percent, 15), bytes / BYTES_PER_INODE);
    if (was_below) {
        bytes += bytes / 3;
        inodes += inodes / 3;
    }
    return s->free_bytes < bytes || s->free_inodes < inodes;
}
