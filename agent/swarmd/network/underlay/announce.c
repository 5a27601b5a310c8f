/* announce.c - see announce.h. The packets are built here because the kernel's own (arp_notify,
 * ndisc_notify) leave out an IPv6 address that skipped duplicate address detection. */
#include "agent/swarmd/network/underlay/announce.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/socket.h>

#include "common/mem.h"

struct advertisement {
    struct ip6_hdr ip;
    struct nd_neighbor_advert icmp;
    struct nd_opt_hdr option;
    uint8_t mac[ETH_ALEN];
};
_Static_assert(sizeof(struct advertisement) == 40 + 24 + 8, "it has no padding");

static int send_frame(const struct rtnl_link *link, uint16_t protocol, const uint8_t to[ETH_ALEN],
                      const void *packet, size_t n, struct err *e)
{
    struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                  .sll_protocol = htons(protocol),
                                  .sll_ifindex = (int)link->index,
                                  .sll_halen = ETH_ALEN};
    memcpy(address.sll_addr, to, ETH_ALEN);
    CLEANUP(closep) int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || sendto(fd, packet, n, 0, (struct sockaddr *)&address, sizeof(address)) < 0)
        return err_errno(e, errno, "announce the address of %s", link->name);
    return 0;
}

static int announce_ipv4(const struct rtnl_link *link, struct ip address, struct err *e)
{
    static const uint8_t broadcast[ETH_ALEN] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
                                       .ar_pro = htons(ETHERTYPE_IP),
                                       .ar_hln = ETH_ALEN,
                                       .ar_pln = sizeof(arp.arp_spa),
                                       .ar_op = htons(ARPOP_REQUEST)}};
    memcpy(arp.arp_sha, link->mac, ETH_ALEN);
    memcpy(arp.arp_spa, address.b, sizeof(arp.arp_spa));
    memcpy(arp.arp_tpa, address.b, sizeof(arp.arp_tpa));
    return send_frame(link, ETHERTYPE_ARP, broadcast, &arp, sizeof(arp), e);
}

/* Over the pseudo-header (RFC 8200, 8.1) and the message, which follows the addresses. */
static uint16_t checksum(const struct advertisement *a)
{
    const uint8_t *bytes = (const uint8_t *)a;
    uint32_t sum = (uint32_t)ntohs(a->ip.ip6_plen) + IPPROTO_ICMPV6;
    for (size_t i = offsetof(struct ip6_hdr, ip6_src); i < sizeof(*a); i += 2)
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    while (sum > UINT16_MAX)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    return htons((uint16_t)~sum);
}

static int announce_ipv6(const struct rtnl_link *link, struct ip address, struct err *e)
{
    static const uint8_t all_nodes[ETH_ALEN] = {0x33, 0x33, 0, 0, 0, 1};
    struct advertisement a = {.ip.ip6_dst.s6_addr = {0xff, 0x02, [15] = 1},
                              .option = {ND_OPT_TARGET_LINKADDR, 1}};
    a.ip.ip6_vfc = 6 << 4;
    a.ip.ip6_plen = htons(sizeof(a) - sizeof(a.ip));
    a.ip.ip6_nxt = IPPROTO_ICMPV6;
    a.ip.ip6_hlim = UINT8_MAX;
    memcpy(&a.ip.ip6_src, address.b, sizeof(a.ip.ip6_src));
    a.icmp.nd_na_type = ND_NEIGHBOR_ADVERT;
    a.icmp.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE;
    a.icmp.nd_na_target = a.ip.ip6_src;
    memcpy(a.mac, link->mac, ETH_ALEN);
    a.icmp.nd_na_cksum = checksum(&a);
    return send_frame(link, ETHERTYPE_IPV6, all_nodes, &a, sizeof(a), e);
}

int announce(const struct rtnl_link *link, struct ip address, struct err *e)
{
    return address.family == AF_INET ? announce_ipv4(link, address, e)
                                     : announce_ipv6(link, address, e);
}
