/* ifname.h - how the interfaces of overlay networks are called on the host: whose one is, its name
 * says, and nothing else has to remember it. */
#ifndef AGENT_NETWORK_OVERLAY_IFNAME_H
#define AGENT_NETWORK_OVERLAY_IFNAME_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define IFNAME_PROBE      "soprobe" /* there while probe.h measures */
#define IFNAME_NUMBER_MAX 0xffffff  /* of a VNI and of an address: six digits each fit a name */
/* In a VNI: the network is this host's alone, and its names begin with "sl". So its number is never
 * that of a network of the swarm. */
#define IFNAME_LOCAL 0x1000000

struct ifname {
    char s[IFNAMSIZ];
};

static inline bool ifname_is_local(uint32_t vni)
{
    return (vni & IFNAME_LOCAL) != 0;
}

static inline const char *ifname_prefix(uint32_t vni)
{
    return ifname_is_local(vni) ? "sl" : "so";
}

static inline struct ifname ifname_of(char kind, uint32_t vni)
{
    struct ifname n = {""}; /* to its end: names are keys, too */
    snprintf(n.s, sizeof(n.s), "%s%c%06x", ifname_prefix(vni), kind, vni & IFNAME_NUMBER_MAX);
    return n;
}

static inline struct ifname ifname_bridge(uint32_t vni)
{
    return ifname_of('b', vni);
}

static inline struct ifname ifname_vxlan(uint32_t vni)
{
    return ifname_of('x', vni);
}

static inline struct ifname ifname_member(uint32_t vni, uint32_t number)
{
    struct ifname n = {""}; /* to its end: names are keys, too */
    snprintf(n.s, sizeof(n.s), "%s%06x-%06x", ifname_prefix(vni), vni & IFNAME_NUMBER_MAX,
             number & IFNAME_NUMBER_MAX);
    return n;
}

static inline bool ifname_is_ours(const char *name)
{
    return name[0] == 's' && (name[1] == 'o' || name[1] == 'l');
}

/* Both also take the name of something else, and say no. */
static inline bool ifname_is_member(const char *name, uint32_t *ret_vni, uint32_t *ret_number)
{
    int end = 0;
    if (!ifname_is_ours(name) || sscanf(name, "%*2c%6x-%6x%n", ret_vni, ret_number, &end) != 2)
        return false;
    *ret_vni |= name[1] == 'l' ? IFNAME_LOCAL : 0;
    return end == IFNAMSIZ - 1 && name[end] == '\0';
}

static inline bool ifname_is_device(const char *name, uint32_t *ret_vni)
{
    int end = 0;
    if (!ifname_is_ours(name) || sscanf(name, "%*2c%*1[bx]%6x%n", ret_vni, &end) != 1)
        return false;
    *ret_vni |= name[1] == 'l' ? IFNAME_LOCAL : 0;
    return end == 9 && name[end] == '\0';
}

#endif
