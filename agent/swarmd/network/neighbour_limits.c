/* neighbour_limits.c - see neighbour_limits.h. */
#include "agent/swarmd/network/neighbour_limits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/log.h"
#include "common/mem.h"

static int raise_limit(const char *path, long wanted, struct err *e)
{
    char text[32] = "";
    CLEANUP(closep) int reader = open(path, O_RDONLY | O_CLOEXEC);
    if (reader < 0 && errno == ENOENT)
        return 0;
    if (reader < 0 || read(reader, text, sizeof(text) - 1) < 0)
        return err_errno(e, errno, "read %s", path);
    long current = strtol(text, NULL, 10);
    if (current >= wanted)
        return 0;
    CLEANUP(closep) int writer = open(path, O_WRONLY | O_CLOEXEC);
    if (writer < 0 || dprintf(writer, "%ld\n", wanted) < 0)
        return err_errno(e, errno, "write %ld to %s", wanted, path);
    log_info("network: %s was %ld -> %ld", path, current, wanted);
    return 0;
}

int neighbour_limits_raise(const char *sysctl_dir, struct err *e)
{
    static const char *const families[] = {"ipv4", "ipv6"};
    static const struct {
        const char *name;
        long entries;
    } limits[] = {{"gc_thresh3", 65536}, {"gc_thresh2", 49152}, {"gc_thresh1", 8192}};
    int rv = 0;
    for (size_t f = 0; f < ARRAY_SIZE(families); f++)
        for (size_t i = 0; rv == 0 && i < ARRAY_SIZE(limits); i++) {
            CLEANUP(freep)
            char *path =
                xasprintf("%s/net/%s/neigh/default/%s", sysctl_dir, families[f], limits[i].name);
            rv = raise_limit(path, limits[i].entries, e);
        }
    return rv;
}
