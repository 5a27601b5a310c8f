/* port.c - see port.h. */
#include "agent/network/ports/port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/network/ports/holder.h"
#include "common/mem.h"

#define TCP_LISTEN_STATE 0x0a

const char *port_proto_name(uint8_t proto)
{
    return proto == IPPROTO_TCP ? "tcp" : "udp";
}

/* What reaches the socket all the same (our table was deleted, say) gets no answer and fills no
 * buffer: the filter keeps 0 bytes of everything. */
static int drop_all(int fd)
{
    struct sock_filter nothing = BPF_STMT(BPF_RET | BPF_K, 0);
    struct sock_fprog program = {.len = 1, .filter = &nothing};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

/* The TCP socket has SO_REUSEADDR and listens; the UDP one has neither.
 *
 * TCP without SO_REUSEADDR would be refused for a minute after a server on the host stopped, for
 * its connections in TIME_WAIT. TCP with it, but not listening, would not hold the port: another
 * socket with SO_REUSEADDR could bind it too, and listen. UDP knows no TIME_WAIT, and two sockets
 * with SO_REUSEADDR may share a port there. */
static int bind_silently(int fd, uint8_t proto, const struct sockaddr_storage *sa, socklen_t len)
{
    int on = 1, off = 0;
    if (drop_all(fd) < 0)
        return -1;
    if (proto == IPPROTO_TCP && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0)
        return -1;
    if (sa->ss_family == AF_INET6 &&
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) < 0)
        return -1;
    if (bind(fd, (const struct sockaddr *)sa, len) < 0)
        return -1;
    return proto == IPPROTO_TCP ? listen(fd, 0) : 0;
}

/* The inode of the socket that has `port` in a table of /proc/net, 0 if none. */
static unsigned long socket_in_table(const char *table, uint8_t proto, uint16_t port)
{
    FILE *f = fopen(table, "re");
    if (f == NULL)
        return 0;
    char line[512];
    unsigned long found = 0;
    while (found == 0 && fgets(line, sizeof(line), f) != NULL) {
        unsigned local = 0, state = 0;
        unsigned long inode = 0;
        /* sl local_address rem_address st tx:rx tr:tm->when retrnsmt uid timeout inode */
        if (sscanf(line, " %*d: %*[0-9A-Fa-f]:%x %*[0-9A-Fa-f]:%*x %x %*s %*s %*s %*s %*s %lu",
                   &local, &state, &inode) == 3 &&
            local == port && (proto == IPPROTO_UDP || state == TCP_LISTEN_STATE))
            found = inode;
    }
    fclose(f);
    return found;
}

/* " by nginx (pid 812)", or nothing if /proc does not tell. */
static void find_holder(uint8_t proto, uint16_t port, char *out, size_t size)
{
    out[0] = '\0';
    const char *const tables[2][2] = {
        {"/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"},
        {"/proc/thread-self/net/udp", "/proc/thread-self/net/udp6"},
    };
    unsigned long inode = 0;
    for (int i = 0; i < 2 && inode == 0; i++)
        inode = socket_in_table(tables[proto == IPPROTO_UDP][i], proto, port);
    struct holder h = {.inode = (uint32_t)inode};
    if (inode != 0)
        holders_find(&h, 1);
    if (h.pid != 0)
        snprintf(out, size, " by %s (pid %d)%s", h.program, h.pid,
                 h.pid == getpid() ? ", which has published it" : "");
}

int port_hold_at(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e)
{
    CLEANUP(closep)
    int fd = socket(ip.family, (proto == IPPROTO_TCP ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno == EAFNOSUPPORT
                   ? ERR_UNIMPLEMENTED
                   : err_errno(e, errno, "open a socket to reserve port %u", port);
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(ip, port, &sa);
    if (bind_silently(fd, proto, &sa, len) == 0) {
        *ret_fd = fd;
        fd = -1;
        return 0;
    }
    int error = errno;
    if (error == EADDRNOTAVAIL)
        return err_set(e, ERR_INVALID, "%s is not an address of this host", ip_text(ip).s);
    if (error != EADDRINUSE)
        return err_errno(e, error, "reserve port %u/%s", port, port_proto_name(proto));
    char holder[96];
    holder[0] = '\0';
    if (e != NULL) /* nobody reads it where any free port will do */
        find_holder(proto, port, holder, sizeof(holder));
    return err_set(e, ERR_EXISTS, "port %u/%s is in use on this host%s", port,
                   port_proto_name(proto), holder);
}

int port_hold(uint8_t proto, struct in_addr addr, uint16_t port, int *ret_fd, struct err *e)
{
    return port_hold_at(proto, ip_from_v4(ntohl(addr.s_addr)), port, ret_fd, e);
}

int port_hold_everywhere(uint8_t proto, uint16_t port, int *ret_fd, struct err *e)
{
    int rv = port_hold_at(proto, (struct ip){.family = AF_INET6}, port, ret_fd, e);
    /* a kernel without IPv6 */
    return rv == ERR_UNIMPLEMENTED ? port_hold_at(proto, ip_from_v4(0), port, ret_fd, e) : rv;
}
