/* nudge.c - see nudge.h. */
#include "agent/swarmd/network/nudge.h"

#include <assert.h>
#include <errno.h>
#include <linux/ip.h>
#include <netinet/in.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>

#include "common/mem.h"

#define TTL 64

struct nudge {
    int v4, v6; /* v6 is -1 on a kernel without IPv6 */
};

/* Sends packets with the headers that they are given. */
static int open_raw(int family)
{
    const uint32_t mark = NUDGE_MARK;
    CLEANUP(closep) int fd = socket(family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)) < 0)
        return -1;
    int open = fd;
    fd = -1;
    return open;
}

int nudge_open(struct nudge **ret, struct err *e)
{
    int v4 = open_raw(AF_INET);
    if (v4 < 0)
        return err_errno(e, errno, "open a raw socket");
    struct nudge *n = xcalloc(1, sizeof(*n));
    *n = (struct nudge){v4, open_raw(AF_INET6)};
    *ret = n;
    return 0;
}

void nudge_free(struct nudge *n)
{
    if (n == NULL)
        return;
    closep(&n->v4);
    closep(&n->v6);
    free(n);
}

/* Over both addresses, protocol and length, which the packet has elsewhere, and the segment. */
static uint16_t checksum(struct ip from, struct ip to, const struct tcphdr *tcp)
{
    uint8_t all[sizeof(from.b) + sizeof(to.b) + sizeof(*tcp)];
    uint32_t sum = htons(IPPROTO_TCP) + htons(sizeof(*tcp));
    memcpy(all, from.b, sizeof(from.b)); /* IPv4 addresses have zeros behind them */
    memcpy(all + sizeof(from.b), to.b, sizeof(to.b));
    memcpy(all + sizeof(from.b) + sizeof(to.b), tcp, sizeof(*tcp));
    for (size_t i = 0; i < sizeof(all); i += 2) {
        uint16_t word;
        memcpy(&word, all + i, sizeof(word));
        sum += word;
    }
    sum = (sum & 0xffff) + (sum >> 16);
    sum += sum >> 16;
    return (uint16_t)~sum;
}

void nudge_client(struct nudge *n, struct ip server, uint16_t server_port, struct ip client,
                  uint16_t client_port)
{
    assert(server.family == client.family);
    bool v4 = client.family == AF_INET;
    struct tcphdr tcp = {
        .source = htons(server_port), .dest = htons(client_port), .doff = 5, .syn = 1};
    struct iphdr ip4 = {.version = 4, .ihl = 5, .ttl = TTL, .protocol = IPPROTO_TCP};
    struct ip6_hdr ip6 = {.ip6_nxt = IPPROTO_TCP, .ip6_hlim = TTL, .ip6_plen = htons(sizeof(tcp))};
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(client, 0, &sa); /* raw sockets know no port */
    tcp.check = checksum(server, client, &tcp);
    memcpy(&ip4.saddr, server.b, sizeof(ip4.saddr)); /* the kernel fills in the rest */
    memcpy(&ip4.daddr, client.b, sizeof(ip4.daddr));
    ip6.ip6_vfc = 6 << 4;
    memcpy(&ip6.ip6_src, server.b, sizeof(ip6.ip6_src));
    memcpy(&ip6.ip6_dst, client.b, sizeof(ip6.ip6_dst));
    struct iovec parts[] = {{v4 ? (void *)&ip4 : &ip6, v4 ? sizeof(ip4) : sizeof(ip6)},
                            {&tcp, sizeof(tcp)}};
    struct msghdr m = {.msg_name = &sa, .msg_namelen = len, .msg_iov = parts, .msg_iovlen = 2};
    (void)sendmsg(v4 ? n->v4 : n->v6, &m, 0); /* lost: he hears of it when he says something */
}
