/* caught_signal.c - see caught_signal.h. */
#include "common/linux/caught_signal.h"

#include <fcntl.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/mem.h"

#define STATUS_BYTES_MAX (1U << 20)

bool signal_is_caught(pid_t pid, int number)
{
    static const char field[] = "\nSigCgt:";
    CLEANUP(buf_done) struct buf status = {0};
    CLEANUP(freep) char *path = xasprintf("/proc/%d/status", (int)pid);
    if (fs_read_file(AT_FDCWD, path, STATUS_BYTES_MAX, &status, NULL) < 0)
        return false;
    const char *line = strstr(buf_str(&status), field);
    return line != NULL && (strtoull(line + strlen(field), NULL, 16) >> (number - 1) & 1) != 0;
}
