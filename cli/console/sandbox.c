/* sandbox.c - see sandbox.h. */
#include "cli/console/sandbox.h"

#include <errno.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/linux/privileges.h"

/* Debian reserves this id, so no process of the host has it. Many run as nobody, 65534. */
#define SANDBOX_ID   65533
#define ROOT_OPTIONS "size=32m,nr_inodes=4096,mode=700,uid=65533"
#define ROOT_MOUNTED "/proc" /* any directory that every host has */
#define BACKLOG      16

static int enter_empty_root(struct err *e)
{
    if (unshare(CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC) < 0)
        return err_errno(e, errno, "unshare");
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
        mount("tmpfs", ROOT_MOUNTED, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, ROOT_OPTIONS) < 0)
        return err_errno(e, errno, "mount");
    if (chdir(ROOT_MOUNTED) < 0 || chroot(".") < 0)
        return err_errno(e, errno, "chroot");
    return 0;
}

int command_sandbox_enter(int socket_fd, struct err *e)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = COMMAND_SANDBOX_SOCKET};
    if (enter_empty_root(e) < 0 || privileges_drop(&(struct privileges){.id = SANDBOX_ID}, e) < 0)
        return e->code;
    environ[0] = NULL; /* clearenv() would leave no list to read */
    if (bind(socket_fd, (const struct sockaddr *)&address, sizeof(address)) < 0 ||
        listen(socket_fd, BACKLOG) < 0)
        return err_errno(e, errno, "listen on " COMMAND_SANDBOX_SOCKET);
    return 0;
}
