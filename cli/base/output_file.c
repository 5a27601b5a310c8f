/* output_file.c - see output_file.h. */
#include "cli/base/output_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"

/* EINVAL: the file system cannot sync. A directory that cannot be opened is synced with the rest.
 */
int output_file_sync(int fd, struct err *e)
{
    struct stat st;
    if (fstat(fd, &st) == 0 && !S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode))
        return 0;
    CLEANUP(freep) char *link = xasprintf("/proc/self/fd/%d", fd), *path = realpath(link, NULL);
    CLEANUP(closep)
    int dir = path != NULL ? open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if ((fsync(fd) < 0 || (dir >= 0 ? fsync(dir) : syncfs(fd)) < 0) && errno != EINVAL)
        return err_errno(e, errno, "write the output to its disk");
    return 0;
}
