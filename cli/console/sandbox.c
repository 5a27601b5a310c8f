/* sandbox.c - see sandbox.h. */
#include "cli/console/sandbox.h"

#include <errno.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/linux/capabilities.h"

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

static int drop_privileges(struct err *e)
{
    if (capabilities_bound(0, e) < 0)
        return e->code;
    if (setgroups(0, NULL) < 0 || setresgid(SANDBOX_ID, SANDBOX_ID, SANDBOX_ID) < 0 ||
        setresuid(SANDBOX_ID, SANDBOX_ID, SANDBOX_ID) < 0)
        return err_errno(e, errno, "change to user %d", SANDBOX_ID);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 || prctl(PR_SET_DUMPABLE, 0) < 0 ||
        prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return err_errno(e, errno, "prctl");
    return capabilities_keep(0, e);
}

int command_sandbox_enter(int socket_fd, struct err *e)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = COMMAND_SANDBOX_SOCKET};
    if (enter_empty_root(e) < 0 || drop_privileges(e) < 0)
        return e->code;
    environ[0] = NULL; /* clearenv() would leave no list to read */
    if (bind(socket_fd, (const struct sockaddr *)&address, sizeof(address)) < 0 ||
        listen(socket_fd, BACKLOG) < 0)
        return err_errno(e, errno, "listen on " COMMAND_SANDBOX_SOCKET);
    return 0;
}
