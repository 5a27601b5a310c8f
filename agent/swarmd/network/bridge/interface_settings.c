/* interface_settings.c - see interface_settings.h. */
#include "agent/swarmd/network/bridge/interface_settings.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/swarmd/network/bridge/host.h"
#include "agent/swarmd/network/netlink/rtnl.h"
#include "common/mem.h"

#define LINK_LOCAL_BITS_IPV4 16
#define LINK_LOCAL_BITS_IPV6 64

/* The last that names it; NULL: none does. */
static const struct endpoint_sysctl *find_sysctl(const struct endpoint_settings *s,
                                                 const char *group, const char *name)
{
    for (size_t i = s->n_sysctls; i-- > 0;)
        if (strcmp(s->sysctls[i].group, group) == 0 && strcmp(s->sysctls[i].name, name) == 0)
            return &s->sysctls[i];
    return NULL;
}

bool interface_settings_disable_ipv6(const struct endpoint_settings *s)
{
    const struct endpoint_sysctl *x = find_sysctl(s, "ipv6/conf", "disable_ipv6");
    return x != NULL && strcmp(x->value, "0") != 0;
}

static int write_sysctl(const struct endpoint_sysctl *x, const char *ifname, struct err *e)
{
    CLEANUP(freep) char *path = xasprintf("/proc/sys/net/%s/%s/%s", x->group, ifname, x->name);
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return err_set(e, ERR_INVALID, "%s is not a sysctl of this kernel: check its spelling",
                       path);
    if (fd < 0 || write(fd, x->value, strlen(x->value)) < 0)
        return err_set(e, ERR_INVALID, "cannot set %s to \"%s\": %s", path, x->value,
                       strerror(errno));
    return 0;
}

int interface_settings_write_sysctls(const struct endpoint_settings *s, const char *ifname,
                                     bool has_ipv6, struct err *e)
{
    for (size_t i = 0; i < s->addresses.n_link_local; i++)
        has_ipv6 = has_ipv6 || s->addresses.link_local[i].family == AF_INET6;
    int rv = has_ipv6 ? host_enable_ipv6(ifname, e) : host_disable_ipv6(ifname, e);
    for (size_t i = 0; rv == 0 && i < s->n_sysctls; i++)
        rv = write_sysctl(&s->sysctls[i], ifname, e);
    return rv;
}

int interface_settings_enable_notify(const struct endpoint_settings *s, const char *ifname,
                                     bool has_ipv6, struct err *e)
{
    static const struct endpoint_sysctl on[] = {{"ipv4/conf", "arp_notify", "1"},
                                                {"ipv6/conf", "ndisc_notify", "1"}};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < (has_ipv6 ? 2u : 1u); i++)
        if (find_sysctl(s, on[i].group, on[i].name) == NULL)
            rv = write_sysctl(&on[i], ifname, e);
    return rv;
}

int interface_settings_add_link_local(const struct endpoint_settings *s, struct rtnl *in,
                                      unsigned index, struct err *e)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < s->addresses.n_link_local; i++) {
        struct ip ip = s->addresses.link_local[i];
        uint8_t bits = ip.family == AF_INET ? LINK_LOCAL_BITS_IPV4 : LINK_LOCAL_BITS_IPV6;
        rv = rtnl_address_add(in, index, (struct cidr){ip, bits}, e);
    }
    return rv;
}
