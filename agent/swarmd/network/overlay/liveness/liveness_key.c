/* liveness_key.c - see liveness_key.h. */
#include "agent/swarmd/network/overlay/liveness/liveness_key.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>

#include "agent/swarmd/network/netlink/netns.h"
#include "agent/swarmd/network/netlink/rtnl.h"
#include "agent/swarmd/network/overlay/vxlan/datagrams.h"
#include "common/buf.h"
#include "common/fs.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"

#define LOOPBACK_INDEX 1

/* In a network namespace that ends with the call. */
static int try_reflecting(struct err *e)
{
    CLEANUP(rtnl_freep) struct rtnl *r = NULL;
    CLEANUP(closep) int home = netns_own(e);
    if (home < 0)
        return home;
    if (unshare(CLONE_NEWNET) < 0)
        return err_errno(e, errno, "create a network namespace");
    int rv = rtnl_open(&r, e);
    netns_return(home);
    return rv < 0 ? rv
                  : rtnl_reflect(r, LOOPBACK_INDEX, DATAGRAM_ETHERTYPE_ECHO, DATAGRAM_ETHERTYPE, e);
}

uint64_t liveness_key_load(struct loop *loop, const char *dir)
{
    CLEANUP(freep) char *path = xasprintf("%s/liveness-key-1", dir);
    CLEANUP(buf_done) struct buf stored = {0};
    struct err e = {0};
    uint64_t key = 0;
    if (try_reflecting(&e) < 0) {
        log_warn("overlay: %s -> only the leader can take this host's tasks out of load balancing: "
                 "use a kernel with cls_bpf",
                 e.msg);
        return 0;
    }
    if (fs_read_file(AT_FDCWD, path, sizeof(key), &stored, &e) == 0 && stored.len == sizeof(key))
        memcpy(&key, stored.data, sizeof(key));
    if (key != 0)
        return key;
    loop_random(loop, &key, sizeof(key));
    /* The file only spares the leader rewriting this node's rows after each restart. */
    (void)fs_write_file(AT_FDCWD, path, &key, sizeof(key), 0600, &e);
    return key;
}
