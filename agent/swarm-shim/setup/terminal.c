/* terminal.c - see terminal.h. */
#include "agent/swarm-shim/setup/terminal.h"

#include <sys/ioctl.h>

#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/protocol/report.h"

#ifndef TIOCGPTPEER
#define TIOCGPTPEER _IO('T', 0x41)
#endif

/* The near end is asked of the far one itself, not looked up by a name that could have been
 * exchanged (CVE-2025-52565). */
int terminal_open(int dev, uint32_t uid, int sync, int *ret_near)
{
    int far = openat(dev, "pts/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC | O_NOFOLLOW);
    int unlock = 0;
    if (far < 0 || ioctl(far, TIOCSPTLCK, &unlock) < 0)
        report_fail(sync, "open a terminal", NULL);
    int near = ioctl(far, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (near < 0)
        report_fail(sync, "open the terminal's other end", NULL);
    if (fchown(near, uid, (gid_t)-1) < 0)
        report_fail(sync, "change the owner of the terminal", NULL);
    if (ioctl(near, TIOCSCTTY, 0) < 0)
        report_fail(sync, "set the controlling terminal", NULL);
    *ret_near = near;
    return far;
}
