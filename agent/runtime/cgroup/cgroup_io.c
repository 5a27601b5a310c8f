/* cgroup_io.c - what a group has read from disks and written to them. See cgroup_driver.h. */
#include <stdlib.h>
#include <string.h>

#include "agent/runtime/cgroup/cgroup_driver.h"
#include "common/mem.h"

/* Of the numbers behind each `word`. */
static uint64_t sum(const char *text, const char *word)
{
    uint64_t total = 0;
    while ((text = strstr(text, word)) != NULL) {
        text += strlen(word);
        total += strtoull(text, NULL, 10);
    }
    return total;
}

void cgroup_io_stats(const char *mount, const char *path, const char *file,
                     struct cgroup_stats *ret)
{
    CLEANUP(freep) char *text = NULL;
    if (cgroup_read(mount, path, file, &text, NULL) < 0)
        return; /* a kernel may be without */
    /* A line of v1 is "8:0 Read 4096", of v2 "8:0 rbytes=4096 wbytes=0 ...". */
    ret->io_read_bytes = sum(text, " Read ") + sum(text, " rbytes=");
    ret->io_written_bytes = sum(text, " Write ") + sum(text, " wbytes=");
}
