/* startup_trim.c - see startup_trim.h. The format of smaps: proc(5). */
#include "common/linux/startup_trim.h"

#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/mem.h"

#define SMAPS_BYTES_MAX (4u << 20) /* about 4,000 mappings; with more, the trim would not show */

struct range {
    uintptr_t begin, end;
};

/* "7f3c1e200000-7f3c1e2c5000 r-xp 00028000 fe:00 1234  /usr/lib/libc.so.6". False for a line that
 * begins no mapping. The range is empty unless it is a private, read-only mapping of a file. */
static bool parse_mapping(const char *line, struct range *ret)
{
    char *rest;
    uintptr_t begin = strtoul(line, &rest, 16);
    if (*rest != '-')
        return false;
    uintptr_t end = strtoul(rest + 1, &rest, 16);
    bool is_read_only = strncmp(rest, " r--p ", 6) == 0 || strncmp(rest, " r-xp ", 6) == 0;
    *ret = is_read_only && strstr(rest, " /") != NULL ? (struct range){begin, end}
                                                      : (struct range){0, 0};
    return true;
}

/* Appends a struct range for each mapping that the kernel can restore from its file. One with
 * anonymous or swapped pages has been written to: by relocations, or by a debugger. */
static void find_clean_mappings(struct buf *ranges)
{
    CLEANUP(buf_done) struct buf smaps = {0};
    if (fs_read_file(AT_FDCWD, "/proc/self/smaps", SMAPS_BYTES_MAX, &smaps, NULL) < 0)
        return;
    CLEANUP(freep) char *text = buf_steal_str(&smaps);
    struct range range = {0, 0};
    bool has_anonymous = true;
    char *save = NULL;
    for (char *l = strtok_r(text, "\n", &save); l != NULL; l = strtok_r(NULL, "\n", &save)) {
        if (parse_mapping(l, &range))
            has_anonymous = true; /* until it says otherwise */
        else if (strncmp(l, "Anonymous:", 10) == 0)
            has_anonymous = strtoul(l + 10, NULL, 10) != 0;
        else if (strncmp(l, "Swap:", 5) == 0 && strtoul(l + 5, NULL, 10) == 0 && !has_anonymous &&
                 range.end > range.begin)
            buf_add(ranges, &range, sizeof(range));
    }
}

/* The pages of an object's segments before its first writable one; they are in address order. */
static struct range read_only_part(const struct dl_phdr_info *object)
{
    uintptr_t mask = (uintptr_t)sysconf(_SC_PAGESIZE) - 1;
    struct range part = {0, 0};
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        if (segment->p_type != PT_LOAD)
            continue;
        if ((segment->p_flags & PF_W) != 0)
            break;
        uintptr_t begin = object->dlpi_addr + segment->p_vaddr;
        if (part.end == 0)
            part.begin = begin & ~mask;
        part.end = (begin + segment->p_memsz + mask) & ~mask;
    }
    return part;
}

/* Since smaps was read, another thread may have put live data where a file was mapped: dlopen()
 * maps its cache and each library read-only for a moment. A loaded object stays where it is for as
 * long as dl_iterate_phdr() runs, so only those are trimmed. */
static int trim_object(struct dl_phdr_info *object, size_t size, void *arg)
{
    (void)size;
    const struct buf *ranges = arg;
    struct range part = read_only_part(object);
    for (size_t at = 0; at < ranges->len; at += sizeof(struct range)) {
        struct range r;
        memcpy(&r, ranges->data + at, sizeof(r));
        /* It fails for locked memory, which then stays. */
        if (r.begin >= part.begin && r.end <= part.end)
            (void)madvise((void *)r.begin, r.end - r.begin, MADV_DONTNEED);
    }
    return 0;
}

static void on_timer(struct timer *timer)
{
    (void)timer;
    CLEANUP(buf_done) struct buf ranges = {0};
    find_clean_mappings(&ranges);
    (void)malloc_trim(0); /* it says only whether there was anything */
    (void)dl_iterate_phdr(trim_object, &ranges);
}

void startup_trim_init(struct startup_trim *t, struct loop *loop)
{
    timer_init(&t->timer, loop, on_timer);
    startup_trim_restart(t);
}

void startup_trim_restart(struct startup_trim *t)
{
    timer_start(&t->timer, STARTUP_TRIM_DELAY_MS);
}

void startup_trim_done(struct startup_trim *t)
{
    timer_stop(&t->timer);
}
