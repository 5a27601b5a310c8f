/* netns.c - see netns.h. */
#include "agent/swarmd/network/netlink/netns.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/log.h"
#include "common/mem.h"

int netns_own(struct err *e)
{
    int fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    return fd < 0 ? err_errno(e, errno, "open swarmd's network namespace") : fd;
}

int netns_enter(int netns_fd, struct err *e)
{
    return setns(netns_fd, CLONE_NEWNET) < 0
               ? err_errno(e, errno, "enter the container's network namespace")
               : 0;
}

void netns_return(int home_fd)
{
    if (setns(home_fd, CLONE_NEWNET) < 0)
        fail_stop("network: cannot return to swarmd's network namespace: errno %d", errno);
}

int netns_socket_beside(int neighbour_fd, int family, int type)
{
    CLEANUP(closep) int home = netns_own(NULL);
    CLEANUP(closep) int netns = ioctl(neighbour_fd, SIOCGSKNS);
    if (home < 0 || netns < 0 || netns_enter(netns, NULL) < 0)
        return -1;
    int fd = socket(family, type, 0);
    netns_return(home);
    return fd;
}
