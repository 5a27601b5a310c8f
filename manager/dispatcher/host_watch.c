/* host_watch.c - see host_watch.h. */
#include "manager/dispatcher/host_watch.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/mem.h"

#define PROBES_MAX 127 /* the kernel's limit: the caller decides when the host is dead */

struct tcp_watch {
    struct host_watch base;
    int fd;
};

static int64_t silent_ms(struct host_watch *w)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);
    int fd = CONTAINER_OF(w, struct tcp_watch, base)->fd;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 || info.tcpi_state == TCP_CLOSE)
        return HOST_WATCH_UNKNOWN;
    return info.tcpi_last_ack_recv;
}

static void watch_free(struct host_watch *w)
{
    struct tcp_watch *t = CONTAINER_OF(w, struct tcp_watch, base);
    close(t->fd);
    free(t);
}

static bool set_option(int fd, int level, int name, int value)
{
    return setsockopt(fd, level, name, &value, sizeof(value)) == 0;
}

struct host_watch *host_watch_new(int fd)
{
    if (!set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, 0) ||
        !set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, PROBES_MAX) ||
        !set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, HOST_WATCH_PROBE_MS / 1000) ||
        !set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1) ||
        !set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, HOST_WATCH_PROBE_MS / 1000)) {
        close(fd);
        return NULL;
    }
    struct tcp_watch *t = xmalloc(sizeof(*t));
    *t = (struct tcp_watch){.base = {.silent_ms = silent_ms, .free = watch_free}, .fd = fd};
    return &t->base;
}
