/* Tests of agent/swarm-build/in-swarm-image/digest_cache.c. */
#include "agent/swarm-build/in-swarm-image/digest_cache.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/lib/unit.h"

static const struct timespec now = {.tv_sec = 100, .tv_nsec = 500};

static int new_file(void)
{
    int fd = memfd_create("digests", 0);
    ck_assert_int_eq(fcntl(fd, F_SETFL, O_APPEND), 0);
    return fd;
}

/* One checksum's use of the cache: true if the file was found, else it is added. */
static bool is_cached(int fd, struct stat st)
{
    const struct digest d = digest_of(&st.st_size, sizeof(st.st_size));
    struct digest found = d;
    lseek(fd, 0, SEEK_SET);
    struct digest_cache *c = digest_cache_open(fd, now);
    bool is_found = digest_cache_find(c, &st, &found);
    if (!is_found)
        digest_cache_add(c, &st, &d);
    digest_cache_close(c);
    ck_assert_str_eq(found.hex, d.hex);
    return is_found;
}

START_TEST(only_a_file_older_than_the_clock_tick_is_kept)
{
    int fd = new_file();
    const struct stat old = {.st_ino = 1, .st_ctim = {100, 499}};
    const struct stat fresh = {.st_ino = 2, .st_ctim = now};
    const struct stat coarse = {.st_ino = 3, .st_ctim = {100, 0}};
    ck_assert(!is_cached(fd, old) && is_cached(fd, old));
    ck_assert(!is_cached(fd, fresh) && !is_cached(fd, fresh));
    ck_assert(!is_cached(fd, coarse) && !is_cached(fd, coarse));
    ck_assert(!is_cached(fd, (struct stat){.st_ino = 1, .st_ctim = {100, 498}}));
}
END_TEST

START_TEST(a_damaged_end_is_dropped)
{
    int fd = new_file();
    ck_assert(!is_cached(fd, (struct stat){.st_ino = 1}));
    ck_assert_int_eq(write(fd, "torn", 4), 4);
    ck_assert(!is_cached(fd, (struct stat){.st_ino = 2}));
    ck_assert(is_cached(fd, (struct stat){.st_ino = 1}) &&
              is_cached(fd, (struct stat){.st_ino = 2}));
}
END_TEST

START_TEST(outdated_records_do_not_pile_up)
{
    int fd = new_file();
    struct digest_cache *c = digest_cache_open(fd, now);
    const struct digest d = digest_of("", 0);
    for (off_t size = 0; size < 2000; size++)
        digest_cache_add(c, &(struct stat){.st_size = size}, &d);
    digest_cache_close(c);
    off_t record_bytes = lseek(fd, 0, SEEK_END) / 2000;
    ck_assert(!is_cached(fd, (struct stat){.st_ino = 1}));
    ck_assert_int_eq(lseek(fd, 0, SEEK_END), 2 * record_bytes);
}
END_TEST

UNIT_MAIN("agent/swarm-build/in-swarm-image/digest_cache",
          only_a_file_older_than_the_clock_tick_is_kept, a_damaged_end_is_dropped,
          outdated_records_do_not_pile_up)
