/* mutant.h - what tests/impact/mutate puts at the top of a source file with mutants.
 *
 * MUTANT_STATE names a file with a byte for each mutant, which all processes of one test share. */
#ifndef TESTS_IMPACT_MUTANT_H
#define TESTS_IMPACT_MUTANT_H

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#ifndef MUTANT_STATE
#define MUTANT_STATE "mutants"
#endif

/* A condition that may go the wrong way makes the compiler see faults behind it. */
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#pragma GCC diagnostic ignored "-Wnonnull"
#pragma GCC diagnostic ignored "-Warray-bounds"
#pragma GCC diagnostic ignored "-Wformat-overflow"
#pragma GCC diagnostic ignored "-Wformat-truncation"
#pragma GCC diagnostic ignored "-Wstringop-overflow"
#pragma GCC diagnostic ignored "-Wuse-after-free"
#endif

enum { MUTANT_WOULD_MATTER = 1, MUTANT_ACTIVE = 2 };

static unsigned char *mutant_state;

/* Runs before main(), and so before a sandbox forbids it. */
__attribute__((constructor)) static void mutant_map_state(void)
{
    int fd = open(MUTANT_STATE, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return; /* the build runs some of the programs too */
    mutant_state =
        mmap(NULL, (size_t)lseek(fd, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mutant_state == MAP_FAILED)
        abort();
    (void)close(fd);
}

/* Returns the condition's `value`, or `forced` if mutant `number` is the active one. */
static inline int mutant(int number, int forced, int value)
{
    if (value == forced || mutant_state == NULL)
        return value;
    if (mutant_state[number] == MUTANT_ACTIVE)
        return forced;
    mutant_state[number] = MUTANT_WOULD_MATTER;
    return value;
}

#endif
