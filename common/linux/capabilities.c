/* capabilities.c - see capabilities.h. */
#include "common/linux/capabilities.h"

#include <errno.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CAPABILITIES_MAX 64

int capabilities_bound(uint64_t kept, struct err *e)
{
    /* Reading fails beyond the last capability that this kernel knows. */
    for (unsigned long n = 0; n < CAPABILITIES_MAX && prctl(PR_CAPBSET_READ, n, 0, 0, 0) >= 0; n++)
        if ((kept & CAPABILITY(n)) == 0 && prctl(PR_CAPBSET_DROP, n, 0, 0, 0) < 0)
            return err_errno(e, errno, "drop capability %lu from the bounding set", n);
    return 0;
}

int capabilities_keep(uint64_t kept, struct err *e)
{
    const uint32_t low = (uint32_t)kept, high = (uint32_t)(kept >> 32);
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[2] = {{.effective = low, .permitted = low},
                                             {.effective = high, .permitted = high}};
    return syscall(SYS_capset, &head, sets) < 0 ? err_errno(e, errno, "drop capabilities") : 0;
}
