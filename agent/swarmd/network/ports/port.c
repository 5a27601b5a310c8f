/* port.c - see port.h. */
#include "agent/swarmd/network/ports/port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/swarmd/network/ports/holder.h"
#include "common/mem.h"
#include "common/reason.h"

#define TCP_LISTEN_STATE 0x0a
#define SPARE_FILES_MAX  8192

enum use {
    HOLD,  /* never answers */
    PROXY, /* receives IPv6 */
};

const char *port_proto_name(uint8_t proto)
{
    return proto == IPPROTO_TCP ? "tcp" : proto == IPPROTO_SCTP ? "sctp" : "udp";
}

bool port_proto_parse(const char *name, uint8_t *ret)
{
    static const uint8_t protos[] = {IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP};
    for (size_t i = 0; i < ARRAY_SIZE(protos); i++)
        if (strcmp(name, port_proto_name(protos[i])) == 0) {
            *ret = protos[i];
            return true;
        }
    return false;
}

static int set(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof(value));
}

/* What reaches the socket all the same (our table was deleted, say) gets no answer and fills no
 * buffer: the filter keeps 0 bytes of everything. */
static int drop_all(int fd)
{
    struct sock_filter nothing = BPF_STMT(BPF_RET | BPF_K, 0);
    struct sock_fprog program = {.len = 1, .filter = &nothing};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

/* A filter takes a page or two of kernel memory, too much for ranges of thousands of ports. UDP
 * needs none, for it answers nothing by itself. */
static int prepare_to_hold(int fd, uint8_t proto)
{
    return proto == IPPROTO_UDP ? set(fd, SOL_SOCKET, SO_RCVBUF, 0) : drop_all(fd);
}

/* The minimum TTL applies to IPv4 alone: while our table is missing, IPv4 clients get no answer and
 * try again. */
static int prepare_to_proxy(int fd, uint8_t proto)
{
    return proto == IPPROTO_UDP ? set(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1)
                                : set(fd, IPPROTO_IP, IP_MINTTL, UINT8_MAX);
}

/* The TCP socket has SO_REUSEADDR and listens; the UDP one has neither.
 *
 * TCP without SO_REUSEADDR would be refused for a minute after a server on the host stopped, for
 * its connections in TIME_WAIT. TCP with it, but not listening, would not hold the port: another
 * socket with SO_REUSEADDR could bind it too, and listen. UDP knows no TIME_WAIT, and two sockets
 * with SO_REUSEADDR may share a port there. */
static int bind_for(enum use use, int fd, uint8_t proto, struct ip ip, uint16_t port)
{
    struct sockaddr_storage sa;
    const bool is_dual = ip_is_none(ip);
    socklen_t len = ip_to_sockaddr(is_dual ? (struct ip){.family = AF_INET6} : ip, port, &sa);
    /* This option does nothing where a port is given: listeners.h recognises our sockets by it. */
    if (proto != IPPROTO_SCTP && set(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1) < 0)
        return -1;
    if ((use == PROXY ? prepare_to_proxy(fd, proto) : prepare_to_hold(fd, proto)) < 0)
        return -1;
    if (proto != IPPROTO_UDP && set(fd, SOL_SOCKET, SO_REUSEADDR, 1) < 0)
        return -1;
    if (sa.ss_family == AF_INET6 && set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !is_dual) < 0)
        return -1;
    if (bind(fd, (const struct sockaddr *)&sa, len) < 0)
        return -1;
    const int held_backlog = proto == IPPROTO_SCTP ? 1 : 0; /* to SCTP, 0 means: stop listening */
    return proto != IPPROTO_UDP ? listen(fd, use == PROXY ? SOMAXCONN : held_backlog) : 0;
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
    for (int i = 0; i < 2 && inode == 0 && proto != IPPROTO_SCTP; i++)
        inode = socket_in_table(tables[proto == IPPROTO_UDP][i], proto, port);
    struct holder h = {.inode = (uint32_t)inode};
    if (inode != 0)
        holders_find(&h, 1);
    if (h.pid != 0)
        snprintf(out, size, " by %s (pid %d)%s", h.program, h.pid,
                 h.pid == getpid() ? ", which has published it" : "");
}

/* An `ip` of none is every address of both families. */
static int open_bound(enum use use, uint8_t proto, struct ip ip, uint16_t port, int *ret_fd,
                      struct err *e)
{
    const int type = (proto == IPPROTO_UDP ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK;
    CLEANUP(closep)
    int fd = socket(ip_is_none(ip) ? AF_INET6 : ip.family, type | SOCK_CLOEXEC, proto);
    if (fd < 0 && (errno == EAFNOSUPPORT || errno == EPROTONOSUPPORT))
        return err_set(e, ERR_UNIMPLEMENTED,
                       "cannot publish port %u/%s: this host's kernel has no %s", port,
                       port_proto_name(proto), errno == EAFNOSUPPORT ? "IPv6" : "SCTP");
    if (fd < 0)
        return err_errno(e, errno, "open a socket to reserve port %u", port);
    if (bind_for(use, fd, proto, ip, port) == 0) {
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
    return err_because(e, ERR_EXISTS, REASON_PORT_OF_HOST, "port %u/%s is in use on this host%s",
                       port, port_proto_name(proto), holder);
}

int port_hold_at(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e)
{
    return open_bound(HOLD, proto, ip, port, ret_fd, e);
}

int port_hold_everywhere(uint8_t proto, uint16_t port, int *ret_fd, struct err *e)
{
    struct err why = {0};
    int rv = open_bound(HOLD, proto, (struct ip){0}, port, ret_fd, e != NULL ? &why : NULL);
    if (rv == ERR_UNIMPLEMENTED) /* a kernel without IPv6 */
        return open_bound(HOLD, proto, ip_from_v4(0), port, ret_fd, e);
    return rv < 0 && e != NULL ? err_copy(e, why.code, &why) : rv;
}

int port_reserve(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e)
{
    int rv = open_bound(port_is_proxied(proto, ip) ? PROXY : HOLD, proto, ip, port, ret_fd, e);
    if (rv < 0 || port_can_spare(*ret_fd))
        return rv;
    closep(ret_fd);
    return err_set(e, ERR_LIMIT,
                   "cannot reserve port %u/%s: each published port needs an open file, and swarmd "
                   "is at its limit; raise LimitNOFILE in its systemd unit, or ulimit -Hn",
                   port, port_proto_name(proto));
}

bool port_is_proxied(uint8_t proto, struct ip ip)
{
    return proto != IPPROTO_SCTP && ip.family != AF_INET;
}

bool port_host_has_ipv6(void)
{
    const struct sockaddr_in6 sa = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    CLEANUP(closep) int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 &&
           (bind(fd, (const struct sockaddr *)&sa, sizeof(sa)) == 0 || errno != EADDRNOTAVAIL);
}

/* The kernel gives out the lowest free number, so all below `fd` are in use. */
bool port_can_spare(int fd)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) < 0)
        return true;
    const rlim_t spare =
        files.rlim_cur / 4 < SPARE_FILES_MAX ? files.rlim_cur / 4 : SPARE_FILES_MAX;
    return (rlim_t)fd < files.rlim_cur - spare;
}
