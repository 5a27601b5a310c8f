/* flip.h - damages a file in place, one bit at a time. */
#ifndef TESTS_LIB_FLIP_H
#define TESTS_LIB_FLIP_H

#include <fcntl.h>
#include <stdint.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static inline void flip_put(const char *path, const void *p, size_t n)
{
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ck_assert_msg(fd >= 0 && fs_write_all(fd, p, n, NULL) == 0, "cannot write %s", path);
}

/* Calls `check` once for each byte of dir/name, with one bit of that byte flipped; which bit
 * changes from byte to byte. The file is whole again afterwards. */
static inline void flip_each_byte(const char *dir, const char *name,
                                  void (*check)(const char *name, size_t offset))
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    CLEANUP(buf_done) struct buf b = {0};
    ck_assert_msg(fs_read_file(AT_FDCWD, path, 1U << 20, &b, NULL) == 0 && b.len > 0,
                  "%s is missing or empty", path);
    for (size_t i = 0; i < b.len; i++) {
        const uint8_t bit = (uint8_t)(1U << (i + i / 8) % 8);
        b.data[i] ^= bit;
        flip_put(path, b.data, b.len);
        b.data[i] ^= bit;
        check(name, i);
    }
    flip_put(path, b.data, b.len);
}

#endif
