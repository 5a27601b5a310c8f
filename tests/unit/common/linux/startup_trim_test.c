/* startup_trim_test.c - tests common/linux/startup_trim.c on a library that nothing else uses. */
#include <dlfcn.h>
#include <fcntl.h>
#include <gnu/lib-names.h>
#include <link.h>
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
static char *map_file(void)
{
    CLEANUP(closep) int fd = memfd_create("startup-trim", MFD_CLOEXEC);
    ck_assert_int_eq(write(fd, "f", 1), 1);
    char *page = mmap(NULL, page_bytes(), PROT_READ, MAP_PRIVATE, fd, 0);
    ck_assert_ptr_ne(page, MAP_FAILED);
    ck_assert_int_eq(page[0], 'f');
    return page;
}

/* The first page of a small library of glibc's: its ELF header. */
static char *load_library(void)
{
    struct link_map *map = NULL;
    void *library = dlopen(LIBBROKENLOCALE_SO, RTLD_NOW | RTLD_LOCAL);
    ck_assert_ptr_nonnull(library);
    ck_assert_int_eq(dlinfo(library, RTLD_DI_LINKMAP, (void *)&map), 0);
    char *page = (char *)map->l_addr;
    ck_assert_int_eq(page[EI_MAG1], ELFMAG1);
    return page;
}

static bool is_mapped(const volatile char *page)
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
    const volatile char *page = load_library();
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS - 1);
    ck_assert(is_mapped(page));
    loop_manual_advance(loop, 1);
    ck_assert(!is_mapped(page));

    ck_assert_int_eq(page[EI_MAG1], ELFMAG1);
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
    char *relocated = load_library();
    ck_assert_int_eq(mprotect(relocated, page_bytes(), PROT_READ | PROT_WRITE), 0);
    relocated[EI_PAD] = 'w';
    ck_assert_int_eq(mprotect(relocated, page_bytes(), PROT_READ), 0);
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS);
    ck_assert_int_eq(relocated[EI_PAD], 'w');
    startup_trim_done(&trim);
    loop_free(loop);
}
END_TEST

/* Another thread could replace it with live data during the trim. */
START_TEST(a_mapping_that_is_no_loaded_object_stays)
{
    struct loop *loop = loop_manual_new(1, 0);
    struct startup_trim trim;
    const char *page = map_file();
    startup_trim_init(&trim, loop);
    loop_manual_advance(loop, STARTUP_TRIM_DELAY_MS);
    ck_assert(is_mapped(page));
    startup_trim_done(&trim);
    loop_free(loop);
}
END_TEST

UNIT_MAIN("common/linux/startup_trim", clean_pages_are_unmapped_once_for_each_start,
          what_was_written_before_it_became_read_only_stays,
          a_mapping_that_is_no_loaded_object_stays)
