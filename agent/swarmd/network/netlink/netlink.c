/* netlink.c - see netlink.h. */
#include "agent/swarmd/network/netlink/netlink.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <sched.h>
#include <stdint.h>
#include <sys/ioctl.h>

#include "common/log.h"
#include "common/mem.h"

/* Answers of dumps come in packets of up to 32 KiB since Linux 4.20. */
#define ANSWER_BYTES 32768

/* A socket that asks for no port gets its process's number, which is smaller, or a negative one. */
#define PORT_FIRST 0x73770000U
#define PORTS      0x10000U

static int bind_to_ours(struct mnl_socket *s)
{
    int rv = -1;
    errno = EADDRINUSE;
    for (uint32_t i = 0; rv < 0 && errno == EADDRINUSE && i < PORTS; i++)
        rv = mnl_socket_bind(s, 0, (pid_t)(PORT_FIRST + i));
    return rv;
}

bool netlink_is_ours(uint32_t port)
{
    return port - PORT_FIRST < PORTS;
}

int netlink_open(struct mnl_socket **ret, int bus, const char *name, struct err *e)
{
    struct mnl_socket *s = mnl_socket_open2(bus, SOCK_CLOEXEC);
    if (s == NULL)
        return err_errno(e, errno, "open %s", name);
    if (bind_to_ours(s) < 0) {
        int saved = errno;
        mnl_socket_close(s);
        return err_errno(e, saved, "bind %s", name);
    }
    *ret = s;
    return 0;
}

int netlink_ask(struct mnl_socket *s, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg)
{
    /* On the stack it would stay in the memory of each thread of the pool that has asked. */
    CLEANUP(freep) uint8_t *in = xmalloc(ANSWER_BYTES);
    uint32_t seq = nlh->nlmsg_seq;
    if (mnl_socket_sendto(s, nlh, nlh->nlmsg_len) < 0)
        return errno;
    for (;;) {
        ssize_t n = mnl_socket_recvfrom(s, in, ANSWER_BYTES);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return errno;
        int rv = mnl_cb_run(in, (size_t)n, seq, mnl_socket_get_portid(s), cb, arg);
        if (rv == MNL_CB_STOP)
            return 0;
        if (rv < 0) {
            int error = errno;
            /* the rest of this dump is still to come, and is no answer to the next question */
            while (error == EINTR && recv(mnl_socket_get_fd(s), in, ANSWER_BYTES, MSG_DONTWAIT) > 0)
                ;
            return error;
        }
    }
}

int netlink_renew(struct mnl_socket **s, int bus, const char *name, struct err *e)
{
    struct mnl_socket *renewed = NULL;
    CLEANUP(closep) int home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    CLEANUP(closep) int there = ioctl(mnl_socket_get_fd(*s), SIOCGSKNS);
    if (home < 0 || there < 0 || setns(there, CLONE_NEWNET) < 0)
        return err_errno(e, errno, "enter the network namespace of a socket");
    int rv = netlink_open(&renewed, bus, name, e);
    if (setns(home, CLONE_NEWNET) < 0)
        fail_stop("network: cannot return to swarmd's network namespace: errno %d", errno);
    if (rv < 0)
        return rv;
    mnl_socket_close(*s);
    *s = renewed;
    return 0;
}
