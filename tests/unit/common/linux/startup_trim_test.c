/* startup_trim_test.c - tests common/linux/startup_trim.c on mappings of a file of its own. */
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/linux/startup_trim.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define PAGEMAP_PRESENT (UINT64_C(1) << 63) /* proc(5) */

static size_t page_bytes(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* One private page of a file that begins with 'f'. */
static char *map_file(int protection)
{
    CLEANUP(closep) int fd = memfd_create("startup-trim", MFD_CLOEXEC);
    ck_assert_int_eq(write(fd, "f", 1), 1);
    char *page = mmap(NULL, page_bytes(), protection, MAP_PRIVATE, fd, 0);
    ck_assert_ptr_ne(page, MAP_FAILED);
    ck_assert_int_eq(page[0], 'f');
    return page;
}

static bool is_mapped(const char *page)
{
    uint64_t entry = 0;
    CLEANUP(closep) int fd = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    off_t at = (off_t)((uintptr_t)page / page_bytes() * sizeof(entry));
    ck_assert_int_eq(pread(fd, &entry, sizeof(entry), at), sizeof(entry));
    return (entry & PAGEMAP_PRESENT) != 0;
}

START_TEST(clean_pages_are_unmapped_once_for_each_start)
{
    struct loop *loop = loop_manual_new(1, 0);
    struct startup_trim trim;
    const char *page = map_file(PROT_READ);
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS - 1);
    ck_assert(is_mapped(page));
    loop_manual_advance(loop, 1);
    ck_assert(!is_mapped(page));

    ck_assert_int_eq(page[0], 'f');
    ck_assert(!loop_manual_step(loop));
    ck_assert(is_mapped(page));

    startup_trim_restart(&trim);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS);
    ck_assert(!is_mapped(page));
    startup_trim_done(&trim);
    loop_free(loop);
}
END_TEST

START_TEST(what_was_written_before_it_became_read_only_stays)
{
    struct loop *loop = loop_manual_new(1, 0);
    struct startup_trim trim;
    char *relocated = map_file(PROT_READ | PROT_WRITE);
    relocated[0] = 'w';
    ck_assert_int_eq(mprotect(relocated, page_bytes(), PROT_READ), 0);
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS);
    ck_assert_int_eq(relocated[0], 'w');
    startup_trim_done(&trim);
    loop_free(loop);
}
END_TEST

UNIT_MAIN("common/linux/startup_trim", clean_pages_are_unmapped_once_for_each_start,
          what_was_written_before_it_became_read_only_stays)
