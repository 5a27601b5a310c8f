/* named_bridge.c - see named_bridge.h. */
#include "common/linux/named_bridge.h"

#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/mem.h"

bool named_bridge_has_mac(const uint8_t mac[6])
{
    return mac[0] == 0x02 && mac[1] == 0x73 && mac[2] == NAMED_BRIDGE_MAC_KIND;
}

bool named_bridge_exists(const char *ifname)
{
    struct ifreq q = {0};
    memcpy(q.ifr_name, ifname, strnlen(ifname, IFNAMSIZ - 1));
    CLEANUP(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && ioctl(fd, SIOCGIFHWADDR, &q) == 0 &&
           named_bridge_has_mac((const uint8_t *)q.ifr_hwaddr.sa_data);
}
