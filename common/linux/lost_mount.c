/* lost_mount.c - see lost_mount.h. */
#include "common/linux/lost_mount.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/linux/unprivileged.h"
#include "common/mem.h"

#define MARK (unprivileged_host() ? "user.swarm.lost-mount" : "trusted.swarm.lost-mount")
#define TOP  "/" PROPAGATED_MOUNT_DIR "/"

void lost_mount_mark(const char *path)
{
    (void)lsetxattr(path, MARK, "1", 1, 0); /* the data root has these attributes for overlayfs */
}

int lost_mount_check(const char *path, struct err *e)
{
    const struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                                 .resolve = RESOLVE_BENEATH | RESOLVE_NO_XDEV};
    const char *at = strstr(path, TOP);
    if (at == NULL)
        return 0;
    at += strlen(TOP);
    CLEANUP(freep) char *top = xstrndup(path, (size_t)(at - path));
    CLEANUP(closep) int dir = open(top, O_PATH | O_DIRECTORY | O_CLOEXEC);
    for (size_t n; dir >= 0 && *at != '\0'; at += n + (at[n] == '/')) {
        n = strcspn(at, "/");
        CLEANUP(freep) char *name = xstrndup(at, n);
        CLEANUP(closep) int parent = dir;
        dir = (int)syscall(SYS_openat2, parent, name, &how, sizeof(how)); /* fails at a mount */
        if (dir >= 0 && fgetxattr(dir, MARK, NULL, 0) >= 0)
            return err_set(e, ERR_UNAVAILABLE,
                           "the mount at %.*s ended with its plugin, which has not mounted it "
                           "again: stop the containers that use the volume, and try again",
                           (int)(at + n - path), path);
    }
    return 0;
}
