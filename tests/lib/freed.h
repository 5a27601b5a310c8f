/* freed.h - looks for a secret in memory that may have been freed. */
#ifndef TESTS_LIB_FREED_H
#define TESTS_LIB_FREED_H

#include <assert.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

/* Whether `text` is still at `address`. The kernel reads it, so that sanitizers do not object. */
static inline bool freed_memory_has(uintptr_t address, const char *text)
{
    char bytes[64];
    size_t n = strlen(text);
    int fd = open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
    assert(fd >= 0 && n <= sizeof(bytes));
    bool has = pread(fd, bytes, n, (off_t)address) == (ssize_t)n && memcmp(bytes, text, n) == 0;
    close(fd);
    return has;
}

#endif
