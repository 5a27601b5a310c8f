/* named_bridge.h - recognises a bridge that swarmd has created under a name that the user chose
 * (com.docker.network.bridge.name). Its MAC is 02:73:6e and the network's number. */
#ifndef COMMON_LINUX_NAMED_BRIDGE_H
#define COMMON_LINUX_NAMED_BRIDGE_H

#include <stdbool.h>
#include <stdint.h>

#define NAMED_BRIDGE_MAC_KIND 0x6e /* the third byte */

bool named_bridge_has_mac(const uint8_t mac[6]);
/* Asks the kernel; false if there is no such interface. */
bool named_bridge_exists(const char *ifname);

#endif
