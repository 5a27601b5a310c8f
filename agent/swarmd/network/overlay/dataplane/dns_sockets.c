/* dns_sockets.c - see dns_sockets.h. */
#include "agent/swarmd/network/overlay/dataplane/dns_sockets.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "agent/swarmd/network/netlink/netns.h"
#include "common/mem.h"

/* Above what the kernel gives to clients, so that it is nobody's by chance. */
#define PORT_FIRST 65353
#define PORT_TRIES 16
#define BACKLOG    64

static int bind_one(int type, uint16_t port)
{
    struct sockaddr_in sa = {.sin_family = AF_INET,
                             .sin_addr = {htonl(0x7f00000b)}, /* 127.0.0.11 */
                             .sin_port = htons(port)};
    CLEANUP(closep) int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 ||
        (type == SOCK_STREAM && listen(fd, BACKLOG) < 0))
        return -1;
    int open = fd;
    fd = -1;
    return open;
}

static int open_both(int *ret_udp, int *ret_tcp, struct err *e)
{
    for (uint16_t port = PORT_FIRST; port < PORT_FIRST + PORT_TRIES; port++) {
        CLEANUP(closep) int udp = bind_one(SOCK_DGRAM, port);
        int tcp = udp >= 0 ? bind_one(SOCK_STREAM, port) : -1;
        if (tcp >= 0) {
            *ret_udp = udp;
            *ret_tcp = tcp;
            udp = -1;
            return 0;
        }
        if (errno != EADDRINUSE)
            break;
    }
    return err_errno(e, errno, "sockets of the DNS server at 127.0.0.11");
}

int dns_sockets_open(int netns_fd, int home_fd, int *ret_udp, int *ret_tcp, struct err *e)
{
    int rv = netns_enter(netns_fd, e);
    if (rv < 0)
        return rv;
    rv = open_both(ret_udp, ret_tcp, e);
    netns_return(home_fd);
    return rv;
}

uint16_t dns_sockets_port(int udp_fd)
{
    struct sockaddr_in sa = {0};
    socklen_t len = sizeof(sa);
    return getsockname(udp_fd, (struct sockaddr *)&sa, &len) == 0 && sa.sin_family == AF_INET
               ? ntohs(sa.sin_port)
               : 0;
}
