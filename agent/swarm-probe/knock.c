/* knock.c - see knock.h. */
#include "agent/swarm-probe/knock.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <unistd.h>

#include "common/mem.h"

#define AGAIN_MS      10
#define ADDRESSES_MAX 64

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static socklen_t size_of(const struct sockaddr *a)
{
    return a->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* Where nobody listens the kernel may choose that very port for us, and we hear ourselves. */
static bool is_ourselves(int fd, const union address *a)
{
    union address own = {0};
    socklen_t len = sizeof(own);
    if (getsockname(fd, &own.any, &len) < 0 || memcmp(&own, a, size_of(&a->any)) != 0)
        return false;
    const struct linger at_once = {.l_onoff = 1}; /* the server will want the port */
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    return true;
}

static int try_address(struct knock *k, union address a)
{
    bool is_v4 = a.any.sa_family == AF_INET;
    char ip[INET6_ADDRSTRLEN];
    *(is_v4 ? &a.v4.sin_port : &a.v6.sin6_port) = htons(k->port);
    int fd = socket(a.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, &a.any, size_of(&a.any)) < 0 || is_ourselves(fd, &a)) {
        closep(&fd);
        return -1;
    }
    inet_ntop(a.any.sa_family, is_v4 ? (void *)&a.v4.sin_addr : (void *)&a.v6.sin6_addr, ip,
              sizeof(ip));
    snprintf(k->where, sizeof(k->where), is_v4 ? "%s:%u" : "[%s]:%u", ip, k->port);
    return fd;
}

static int try_loopback(struct knock *k)
{
    const union address v4 = {.v4 = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}}};
    const union address v6 = {.v6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT}};
    int fd = try_address(k, v4);
    return fd >= 0 ? fd : try_address(k, v6);
}

static int try_interfaces(struct knock *k, const struct ifaddrs *list)
{
    int fd = -1, tried = 0;
    for (const struct ifaddrs *i = list; i != NULL && fd < 0 && tried < ADDRESSES_MAX;
         i = i->ifa_next) {
        union address a = {0};
        if (i->ifa_addr == NULL || (i->ifa_flags & IFF_LOOPBACK) != 0 ||
            (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
            continue;
        memcpy(&a, i->ifa_addr, size_of(i->ifa_addr));
        if (a.any.sa_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&a.v6.sin6_addr))
            continue;
        tried++;
        fd = try_address(k, a);
    }
    return fd;
}

int knock(struct knock *k, struct err *e)
{
    struct ifaddrs *list = NULL;
    int fd = k->is_published ? -1 : try_loopback(k);
    if (fd >= 0)
        return fd;
    if (getifaddrs(&list) < 0)
        return err_errno(e, errno, "read the container's addresses");
    for (uint32_t ms = 0; fd < 0 && (fd = try_interfaces(k, list)) < 0 && ms < k->patience_ms;
         ms += AGAIN_MS) {
        usleep(AGAIN_MS * 1000);
        fd = k->is_published ? -1 : try_loopback(k);
    }
    freeifaddrs(list);
    if (fd >= 0)
        return fd;
    CLEANUP(closep) int hidden = k->is_published ? try_loopback(k) : -1;
    if (hidden >= 0)
        return err_set(e, ERR_UNAVAILABLE,
                       "port %u is published, but the server listens on %s, where no client can "
                       "reach it: make it listen on 0.0.0.0",
                       k->port, k->where);
    return err_set(e, ERR_UNAVAILABLE, "nothing listens on port %u", k->port);
}
