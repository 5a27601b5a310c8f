/* capabilities.h - drops the capabilities of a process that is entering a sandbox.
 *
 * By system calls alone. libcap-ng reads /proc, which a sandbox may not have and a container can
 * fake. A set is a mask of CAPABILITY() bits. */
#ifndef COMMON_CAPABILITIES_H
#define COMMON_CAPABILITIES_H

#include <linux/capability.h>
#include <stdint.h>

#include "common/err.h"

#define CAPABILITY(number) (UINT64_C(1) << (number))

/* Removes all but `kept` from the bounding set. Needs CAP_SETPCAP, so it comes first. */
int capabilities_bound(uint64_t kept, struct err *e);

/* Makes `kept` the permitted and the effective set, and empties the inheritable and ambient ones.
 */
int capabilities_keep(uint64_t kept, struct err *e);

#endif
